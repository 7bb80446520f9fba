<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0">
<configuration>
  <crm_config>
    <cluster_property_set id="cib-bootstrap-options">
      <nvpair name="stonith-enabled" value="false" id="cib-bootstrap-options-stonith-enabled"/>
      <nvpair name="a" value="b" id="cib-bootstrap-options-a"/>
    </cluster_property_set>
  </crm_config>
  <nodes>
    <node uname="n1" id="n1"/>
    <node uname="n2" id="n2"/>
    <node uname="n3" id="n3"/>
  </nodes>
  <resources>
    <primitive id="a" class="ocf" provider="heartbeat" type="Dummy">
      <instance_attributes id="a-instance_attributes">
        <nvpair name="fake" value="1" id="a-instance_attributes-fake"/>
      </instance_attributes>
      <operations>
        <op name="monitor" interval="10s" id="a-monitor-10s"/>
      </operations>
    </primitive>
    <primitive id="b" class="ocf" provider="heartbeat" type="Dummy">
      <meta_attributes id="b-meta_attributes">
        <nvpair name="target-role" value="Started" id="b-meta_attributes-target-role"/>
        <nvpair name="resource-stickiness" value="1" id="b-meta_attributes-resource-stickiness"/>
      </meta_attributes>
    </primitive>
    <primitive id="c" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="d" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="st" class="stonith" type="null">
      <instance_attributes id="st-instance_attributes">
        <nvpair name="hostlist" value="n1" id="st-instance_attributes-hostlist"/>
      </instance_attributes>
    </primitive>
    <group id="gr">
      <primitive id="p0" class="ocf" provider="heartbeat" type="Dummy"/>
    </group>
    <clone id="cl">
      <meta_attributes id="cl-meta_attributes">
        <nvpair name="promotable" value="true" id="cl-meta_attributes-promotable"/>
      </meta_attributes>
      <primitive id="p1" class="ocf" provider="pacemaker" type="Stateful"/>
    </clone>
  </resources>
  <constraints>
    <rsc_location id="ll" rsc="c" score="100" node="n1"/>
  </constraints>
  <fencing-topology>
    <fencing-level target="n1" index="1" devices="st" id="fencing"/>
    <fencing-level target="n2" index="1" devices="st" id="fencing-0"/>
  </fencing-topology>
  <acls>
    <acl_role id="ro">
      <acl_permission kind="read" reference="a" id="ro-0"/>
    </acl_role>
  </acls>
</configuration>
<status/>
</cib>
