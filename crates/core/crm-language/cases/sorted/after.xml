<configuration>
  <crm_config>
    <cluster_property_set id="cib-bootstrap-options">
      <nvpair name="zz" value="1" id="cib-bootstrap-options-zz"/>
      <nvpair name="aa" value="2" id="cib-bootstrap-options-aa"/>
    </cluster_property_set>
    <cluster_property_set id="other">
      <nvpair name="zz" value="1" id="other-zz"/>
    </cluster_property_set>
  </crm_config>
  <nodes>
    <node uname="n2" id="n2"/>
    <node uname="n10" id="n10"/>
  </nodes>
  <resources>
    <template id="tpl" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="z10" class="ocf" provider="pacemaker" type="Dummy" description="x y">
      <instance_attributes id="z10-instance_attributes">
        <nvpair name="fake" value="x" id="z10-instance_attributes-fake"/>
        <nvpair name="passwd" value="a" id="z10-instance_attributes-passwd"/>
        <nvpair name="envfile" value="" id="z10-instance_attributes-envfile"/>
      </instance_attributes>
      <meta_attributes id="z10-meta_attributes">
        <nvpair name="migration-threshold" value="3" id="z10-meta_attributes-migration-threshold"/>
      </meta_attributes>
      <utilization id="z10-utilization">
        <nvpair name="cpu" value="2" id="z10-utilization-cpu"/>
      </utilization>
    </primitive>
    <primitive id="z9" class="ocf" provider="pacemaker" type="Dummy">
      <instance_attributes score="3" id="z9-instance_attributes">
        <rule score="INFINITY" id="z9-instance_attributes-rule">
          <expression operation="eq" attribute="#uname" value="n10" id="z9-instance_attributes-rule-expression"/>
        </rule>
        <nvpair name="fake" value="1" id="z9-instance_attributes-fake"/>
      </instance_attributes>
      <instance_attributes score="2" id="z9-instance_attributes-0">
        <rule score="INFINITY" boolean-op="or" id="z9-instance_attributes-0-rule">
          <expression operation="eq" attribute="#uname" value="n2" id="z9-instance_attributes-0-rule-expression"/>
          <expression operation="eq" attribute="#uname" value="n3" id="z9-instance_attributes-0-rule-expression-0"/>
        </rule>
        <nvpair name="fake" value="2" id="z9-instance_attributes-0-fake"/>
      </instance_attributes>
      <instance_attributes score="1" id="z9-instance_attributes-1">
        <nvpair name="fake" value="3" id="z9-instance_attributes-1-fake"/>
      </instance_attributes>
    </primitive>
    <primitive id="z8" class="ocf" provider="heartbeat" type="Dummy">
      <operations id="ops8">
        <op name="monitor" interval="10" timeout="20" id="ops8-monitor-10"/>
        <op name="start" timeout="5" interval="0" id="ops8-start-0"/>
        <op name="stop" timeout="10s" on-fail="block" interval="0s" id="ops8-stop-0s"/>
        <op name="monitor" interval="1min" role="Started" id="ops8-monitor-1min"/>
        <op name="monitor" interval="20s" role="Promoted" id="ops8-monitor-20s"/>
      </operations>
    </primitive>
    <primitive id="Z3" class="ocf" provider="heartbeat" type="Dummy">
      <instance_attributes id="Z3-instance_attributes">
        <nvpair id="passwd" name="passwd" value="1"/>
        <nvpair id="foo" name="fake" value="3"/>
        <nvpair id="fo2" name="op_sleep" value="4"/>
      </instance_attributes>
    </primitive>
    <primitive id="z7" class="ocf" provider="heartbeat" type="Dummy">
      <instance_attributes id="zz">
        <nvpair name="passwd" value="a" id="zz-passwd"/>
      </instance_attributes>
      <meta_attributes id="mm">
        <nvpair name="target-role" value="Started" id="mm-target-role"/>
      </meta_attributes>
      <utilization id="uu">
        <nvpair name="cpu" value="4" id="uu-cpu"/>
      </utilization>
    </primitive>
    <primitive id="st" class="stonith" type="null">
      <instance_attributes id="st-instance_attributes">
        <nvpair name="hostlist" value="n1 n2" id="st-instance_attributes-hostlist"/>
      </instance_attributes>
    </primitive>
    <group id="g2">
      <primitive id="y6" class="ocf" provider="heartbeat" type="Dummy"/>
      <primitive id="y5" template="tpl"/>
    </group>
    <group id="g1">
      <primitive id="z2" class="ocf" provider="heartbeat" type="Dummy">
        <instance_attributes id="z2-instance_attributes">
          <nvpair name="passwd" value="1" id="z2-instance_attributes-passwd"/>
          <nvpair name="fake" value="a" id="z2-instance_attributes-fake"/>
          <nvpair name="op_sleep" value="2" id="z2-instance_attributes-op_sleep"/>
        </instance_attributes>
      </primitive>
    </group>
    <clone id="c">
      <primitive id="z1" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="z1-instance_attributes">
          <rule score="INFINITY" id="z1-instance_attributes-rule">
            <expression operation="eq" attribute="#uname" value="n2" id="z1-instance_attributes-rule-expression"/>
            <date_expression operation="in_range" start="2020-01-01" end="2021-01-01" id="z1-instance_attributes-rule-expression-0"/>
          </rule>
          <nvpair name="passwd" value="1" id="z1-instance_attributes-passwd"/>
        </instance_attributes>
      </primitive>
    </clone>
  </resources>
  <constraints>
    <rsc_order id="o2" first="y5" then="y6"/>
    <rsc_order id="o1" first="y5" then="y6"/>
    <rsc_location id="l2" rsc="y5" score="100" node="n10"/>
    <rsc_location id="l10" rsc="y5" score="100" node="n2"/>
    <rsc_location id="l9" rsc="y5" score="100" node="n2"/>
    <rsc_colocation id="c2" score="INFINITY" rsc="y5" with-rsc="y6"/>
    <rsc_colocation id="c1" score="INFINITY" rsc="y5" with-rsc="y6"/>
    <rsc_ticket id="t1" ticket="tick" rsc="y5"/>
  </constraints>
  <tags>
    <tag id="tz">
      <obj_ref id="y5"/>
      <obj_ref id="y6"/>
    </tag>
    <tag id="ta">
      <obj_ref id="y5"/>
      <obj_ref id="y6"/>
    </tag>
  </tags>
  <fencing-topology>
    <fencing-level target="n2" index="1" devices="st" id="fencing"/>
    <fencing-level target="n10" index="1" devices="st" id="fencing-0"/>
  </fencing-topology>
  <rsc_defaults>
    <meta_attributes id="rsc-options">
      <nvpair name="z" value="1" id="rsc-options-z"/>
      <nvpair name="a" value="2" id="rsc-options-a"/>
    </meta_attributes>
  </rsc_defaults>
  <op_defaults>
    <meta_attributes id="op-options">
      <nvpair name="z" value="1" id="op-options-z"/>
      <nvpair name="a" value="2" id="op-options-a"/>
    </meta_attributes>
  </op_defaults>
  <acls>
    <acl_role id="r1">
      <acl_permission kind="write" xpath="//nodes" id="r1-0"/>
      <acl_permission kind="read" reference="y5" id="r1-1"/>
      <acl_permission kind="read" object-type="primitive" id="r1-2"/>
      <acl_permission kind="read" object-type="nvpair" attribute="x" id="r1-3"/>
      <acl_permission kind="read" xpath="//crm_config/cluster_property_set" id="r1-4"/>
      <acl_permission kind="read" xpath="//crm_config/cluster_property_set/nvpair[@name='foo']" id="r1-5"/>
      <acl_permission kind="read" xpath="//nodes/node" id="r1-6"/>
      <acl_permission kind="read" xpath="//nodes/node[@uname='n1']" id="r1-7"/>
      <acl_permission kind="read" xpath="//nodes/node/instance_attributes" id="r1-8"/>
      <acl_permission kind="read" xpath="//nodes/node/instance_attributes/nvpair[@name='a']" id="r1-9"/>
      <acl_permission kind="read" xpath="//nodes/node/utilization[@uname='n1']" id="r1-10"/>
      <acl_permission kind="read" xpath="/cib/status" id="r1-11"/>
      <acl_permission kind="write" xpath="//rsc_location[@id='cli-prefer-y5' and @rsc='y5']" id="r1-12"/>
      <acl_permission kind="read" xpath="//primitive[@id='y5']/instance_attributes/nvpair[@name='a']" id="r1-13"/>
      <acl_permission kind="read" xpath="//primitive[@id='y5']/instance_attributes" id="r1-14"/>
      <acl_permission kind="read" xpath="//primitive[@id='y5']/utilization" id="r1-15"/>
      <acl_permission kind="read" xpath="//primitive[@id='y5']/meta_attributes" id="r1-16"/>
      <acl_permission kind="deny" object-type="nvpair" id="r1-17"/>
    </acl_role>
    <acl_target id="joe">
      <role id="r1"/>
    </acl_target>
  </acls>
  <alerts>
    <alert id="al1" path="/bin/a"/>
  </alerts>
</configuration>
