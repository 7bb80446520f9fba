<configuration>
  <crm_config>
    <cluster_property_set id="cib-bootstrap-options">
      <!--# p1-->
      <nvpair name="stonith-enabled" value="false" id="cib-bootstrap-options-stonith-enabled"/>
    </cluster_property_set>
  </crm_config>
  <nodes>
    <node id="1" uname="node1">
      <!--# n1-->
      <instance_attributes id="node1-instance_attributes">
        <nvpair name="rack" value="a" id="node1-instance_attributes-rack"/>
      </instance_attributes>
    </node>
    <node id="3" uname="node3">
      <!--# n3-->
    </node>
  </nodes>
  <resources>
    <template id="t1" class="ocf" provider="pacemaker" type="Dummy">
      <!--# pt-->
    </template>
    <primitive id="sf" class="stonith" type="null">
      <!--# sf-->
      <instance_attributes id="sf-instance_attributes">
        <nvpair name="hostlist" value="node1" id="sf-instance_attributes-hostlist"/>
      </instance_attributes>
    </primitive>
    <primitive id="x" class="ocf" provider="pacemaker" type="Dummy">
      <!--# xx-->
    </primitive>
    <bundle id="b1">
      <!--# bu-->
      <docker image="x"/>
    </bundle>
    <clone id="cl">
      <!--#cc-->
      <primitive id="c" class="ocf" provider="pacemaker" type="Dummy">
        <!--# mon-->
        <!--# cl x-->
        <operations>
          <op name="monitor" interval="10s" id="c-monitor-10s"/>
        </operations>
      </primitive>
    </clone>
  </resources>
  <constraints>
    <rsc_ticket id="tt" ticket="t" rsc="c">
      <!--# tk-->
    </rsc_ticket>
  </constraints>
  <fencing-topology>
    <!--# ft 1-->
    <!--# ft 2-->
    <fencing-level target="node1" index="1" devices="sf" id="fencing"/>
  </fencing-topology>
  <op_defaults>
    <meta_attributes id="op-options">
      <!--# op-->
      <nvpair name="timeout" value="20s" id="op-options-timeout"/>
    </meta_attributes>
  </op_defaults>
  <acls>
    <acl_role id="r">
      <!--# ro-->
      <acl_permission kind="read" xpath="/cib" id="r-0"/>
    </acl_role>
    <acl_target id="hans">
      <!--# at-->
      <role id="r"/>
    </acl_target>
  </acls>
  <alerts>
    <alert id="a1" path="/bin/true">
      <!--# al-->
    </alert>
  </alerts>
</configuration>
