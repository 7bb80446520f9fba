<configuration>
  <crm_config>
    <cluster_property_set id="cib-bootstrap-options">
      <nvpair name="stonith-enabled" value="false" id="cib-bootstrap-options-stonith-enabled"/>
    </cluster_property_set>
  </crm_config>
  <nodes>
    <node uname="n1" id="n1"/>
    <node uname="n2" id="n2">
      <instance_attributes id="n2-instance_attributes">
        <nvpair name="a" value="b" id="n2-instance_attributes-a"/>
      </instance_attributes>
      <utilization id="n2-utilization">
        <nvpair name="cpu" value="4" id="n2-utilization-cpu"/>
      </utilization>
    </node>
  </nodes>
  <resources>
    <template id="tpl" class="ocf" provider="heartbeat" type="Dummy">
      <operations>
        <op name="monitor" interval="30s" id="tpl-monitor-30s"/>
      </operations>
    </template>
    <primitive id="p5" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="st" class="stonith" type="null">
      <instance_attributes id="st-instance_attributes">
        <nvpair name="hostlist" value="n1 n2" id="st-instance_attributes-hostlist"/>
      </instance_attributes>
    </primitive>
    <primitive id="p6" template="tpl">
      <instance_attributes id="p6-instance_attributes">
        <nvpair name="fake" value="1" id="p6-instance_attributes-fake"/>
      </instance_attributes>
    </primitive>
    <group id="g1">
      <meta_attributes id="g1-meta_attributes">
        <nvpair name="is-managed" value="true" id="g1-meta_attributes-is-managed"/>
      </meta_attributes>
      <primitive id="p3" class="ocf" provider="heartbeat" type="Dummy"/>
      <primitive id="p4" class="ocf" provider="heartbeat" type="Dummy"/>
    </group>
    <master id="m1">
      <meta_attributes id="m1-meta_attributes">
        <nvpair name="notify" value="true" id="m1-meta_attributes-notify"/>
      </meta_attributes>
      <primitive id="p2" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="p2-instance_attributes">
          <nvpair name="fake" value="a b" id="p2-instance_attributes-fake"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="10s" role="Promoted" id="p2-monitor-10s">
            <instance_attributes id="p2-monitor-10s-instance_attributes">
              <nvpair name="OCF_CHECK_LEVEL" value="10" id="p2-monitor-10s-instance_attributes-OCF_CHECK_LEVEL"/>
            </instance_attributes>
          </op>
        </operations>
      </primitive>
    </master>
    <clone id="c1">
      <meta_attributes id="c1-meta_attributes">
        <nvpair name="interleave" value="true" id="c1-meta_attributes-interleave"/>
      </meta_attributes>
      <primitive id="p1" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="p1-instance_attributes">
          <nvpair name="fake" value="x" id="p1-instance_attributes-fake"/>
        </instance_attributes>
        <meta_attributes id="p1-meta_attributes">
          <nvpair name="target-role" value="Started" id="p1-meta_attributes-target-role"/>
        </meta_attributes>
        <operations>
          <op name="monitor" interval="10s" timeout="20s" id="p1-monitor-10s"/>
        </operations>
      </primitive>
    </clone>
  </resources>
  <constraints>
    <rsc_location id="l1" rsc="p5" score="100" node="n1"/>
    <rsc_location id="l2" rsc="p5">
      <rule score="-INFINITY" id="l2-rule">
        <expression operation="eq" attribute="#uname" value="n1" id="l2-rule-expression"/>
        <expression operation="defined" attribute="pingd" id="l2-rule-expression-0"/>
      </rule>
    </rsc_location>
    <rsc_location id="l3" rsc="g1" resource-discovery="never" score="-INFINITY" node="n2"/>
    <rsc_colocation id="co1" score="INFINITY" rsc="p5" with-rsc="g1"/>
    <rsc_colocation id="co2" score="INFINITY">
      <resource_set id="co2-0">
        <resource_ref id="p5"/>
      </resource_set>
      <resource_set sequential="false" id="co2-1">
        <resource_ref id="g1"/>
        <resource_ref id="c1"/>
      </resource_set>
    </rsc_colocation>
    <rsc_order id="o1" kind="Mandatory" first="g1" first-action="start" then="p5"/>
    <rsc_order id="o2" kind="Optional" symmetrical="false">
      <resource_set id="o2-0">
        <resource_ref id="g1"/>
      </resource_set>
      <resource_set require-all="false" sequential="false" id="o2-1">
        <resource_ref id="p5"/>
        <resource_ref id="c1"/>
      </resource_set>
    </rsc_order>
    <rsc_ticket id="t1" ticket="ticketA" loss-policy="stop" rsc="p5"/>
  </constraints>
  <tags>
    <tag id="tg">
      <obj_ref id="p5"/>
      <obj_ref id="g1"/>
    </tag>
  </tags>
  <fencing-topology>
    <fencing-level target="n1" index="1" devices="st" id="fencing"/>
    <fencing-level target="n2" index="1" devices="st" id="fencing-0"/>
  </fencing-topology>
  <rsc_defaults>
    <meta_attributes id="rsc-options">
      <nvpair name="resource-stickiness" value="100" id="rsc-options-resource-stickiness"/>
    </meta_attributes>
  </rsc_defaults>
  <op_defaults>
    <meta_attributes id="op-options">
      <nvpair name="timeout" value="30s" id="op-options-timeout"/>
    </meta_attributes>
  </op_defaults>
  <acls>
    <acl_role id="r1">
      <acl_permission kind="write" xpath="//primitive[@id='p5']/meta_attributes/nvpair[@name='target-role']" id="r1-0"/>
      <acl_permission kind="read" reference="p5" id="r1-1"/>
    </acl_role>
    <acl_target id="joe">
      <role id="r1"/>
    </acl_target>
  </acls>
  <alerts>
    <alert id="al1" path="/bin/true">
      <recipient id="al1-recipient-1" value="/tmp/x"/>
    </alert>
  </alerts>
</configuration>
