<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" admin_epoch="0" epoch="7" num_updates="0" cib-last-written="Fri Dec 25 09:38:40 2026" update-origin="host1" update-client="crm_attribute" update-user="root">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="sample"/>
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="3.0.0-hafen"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-fencing-proof-minimum" name="fencing-proof-minimum" value="none"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1"/>
      <node id="2" uname="host2">
        <instance_attributes id="nodes-2">
          <nvpair id="nodes-2-rack" name="rack" value="7"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="st" class="stonith" type="null">
        <instance_attributes id="st-instance_attributes">
          <nvpair name="hostlist" value="host1,host2" id="st-instance_attributes-hostlist"/>
        </instance_attributes>
      </primitive>
      <primitive id="web" class="ocf" provider="heartbeat" type="Dummy">
        <instance_attributes id="web-instance_attributes">
          <nvpair name="fake" value="Grüße" id="web-instance_attributes-fake"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="30s" id="web-monitor-30s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="web-home" rsc="web" score="100" node="host2"/>
    </constraints>
  </configuration>
  <status/>
</cib>
