<configuration>
  <crm_config/>
  <nodes>
    <node id="3" uname="n3"/>
    <node id="1" uname="n10" type="member" description="d d">
      <instance_attributes id="n10-instance_attributes">
        <nvpair name="standby" value="off" id="n10-instance_attributes-standby"/>
      </instance_attributes>
      <utilization id="n10-utilization">
        <nvpair name="cpu" value="4" id="n10-utilization-cpu"/>
        <nvpair name="mem" value="1" id="n10-utilization-mem"/>
      </utilization>
    </node>
    <node uname="n2" type="remote" id="n2">
      <instance_attributes id="n2-instance_attributes">
        <rule score="INFINITY" id="n2-instance_attributes-rule">
          <expression operation="eq" attribute="#uname" value="n2" id="n2-instance_attributes-rule-expression"/>
        </rule>
        <nvpair name="a" value="b" id="n2-instance_attributes-a"/>
      </instance_attributes>
      <instance_attributes score="2" id="n2-instance_attributes-0">
        <nvpair name="c" value="d" id="n2-instance_attributes-0-c"/>
      </instance_attributes>
    </node>
  </nodes>
  <resources>
    <primitive id="z10" class="ocf" provider="pacemaker" type="Dummy" description="x y">
      <instance_attributes id="z10-instance_attributes">
        <nvpair name="fake" value="x" id="z10-instance_attributes-fake"/>
      </instance_attributes>
      <instance_attributes id="zz">
        <nvpair name="passwd" value="a" id="zz-passwd"/>
        <nvpair name="envfile" value="" id="zz-envfile"/>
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
      </operations>
    </primitive>
    <primitive id="z5" class="ocf" provider="heartbeat" type="Dummy">
      <operations>
        <op name="monitor" interval="10s" id="z5-monitor-10s">
          <instance_attributes score="2" id="z5-monitor-10s-instance_attributes">
            <rule score="INFINITY" id="z5-monitor-10s-instance_attributes-rule">
              <expression operation="gt" attribute="#ra-version" type="version" value="1.0" id="z5-monitor-10s-instance_attributes-rule-expression"/>
            </rule>
            <nvpair name="a" value="b" id="z5-monitor-10s-instance_attributes-a"/>
          </instance_attributes>
          <instance_attributes score="1" id="z5-monitor-10s-instance_attributes-0">
            <nvpair name="a" value="c" id="z5-monitor-10s-instance_attributes-0-a"/>
          </instance_attributes>
          <meta_attributes id="z5-monitor-10s-meta_attributes">
            <nvpair name="timeout" value="120s" id="z5-monitor-10s-meta_attributes-timeout"/>
          </meta_attributes>
        </op>
      </operations>
    </primitive>
    <primitive id="Z3" class="ocf" provider="heartbeat" type="Dummy">
      <instance_attributes id="Z3-instance_attributes">
        <nvpair id="state" name="state" value="1"/>
        <nvpair id="foo" name="passwd" value="3"/>
      </instance_attributes>
    </primitive>
    <primitive id="z2" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="z1" class="ocf" provider="heartbeat" type="Dummy">
      <instance_attributes id="z1-instance_attributes">
        <rule score="INFINITY" id="z1-instance_attributes-rule">
          <expression operation="eq" attribute="#uname" value="n2" id="z1-instance_attributes-rule-expression"/>
          <date_expression operation="in_range" start="2020-01-01" end="2021-01-01" id="z1-instance_attributes-rule-expression-0"/>
        </rule>
        <nvpair name="passwd" value="1" id="z1-instance_attributes-passwd"/>
      </instance_attributes>
    </primitive>
    <primitive id="y1" class="ocf" provider="heartbeat" type="Dummy">
      <meta_attributes id="y1-meta_attributes">
        <rule score="INFINITY" id="y1-meta_attributes-rule">
          <date_expression operation="gt" start="2020-01-01" id="y1-meta_attributes-rule-expression"/>
        </rule>
        <nvpair name="target-role" value="Stopped" id="y1-meta_attributes-target-role"/>
      </meta_attributes>
      <meta_attributes id="y1-meta_attributes-0">
        <rule score="INFINITY" id="y1-meta_attributes-0-rule">
          <date_expression operation="date_spec" id="y1-meta_attributes-0-rule-expression">
            <date_spec hours="9-17" weekdays="1-5" id="y1-meta_attributes-0-rule-expression-date_spec"/>
          </date_expression>
        </rule>
        <nvpair name="target-role" value="Started" id="y1-meta_attributes-0-target-role"/>
      </meta_attributes>
    </primitive>
    <primitive id="y4" class="stonith" type="null"/>
    <primitive id="y5" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="y6" class="ocf" provider="heartbeat" type="Dummy"/>
  </resources>
  <constraints>
    <rsc_location id="l2" score="INFINITY" node="n2">
      <resource_set id="l2-0">
        <resource_ref id="y5"/>
        <resource_ref id="y6"/>
      </resource_set>
    </rsc_location>
    <rsc_location id="l3" rsc-pattern="y.*" score="-INFINITY" node="n3"/>
    <rsc_location id="l4" rsc="y5">
      <rule score-attribute="pingd" id="l4-rule">
        <expression operation="defined" attribute="pingd" id="l4-rule-expression"/>
      </rule>
    </rsc_location>
    <rsc_location id="l5" rsc="y5">
      <rule score="INFINITY" id="l5-rule">
        <expression operation="lt" attribute="pingd" type="number" value="100" id="l5-rule-expression"/>
        <expression operation="ne" attribute="#uname" type="string" value="n2" id="l5-rule-expression-0"/>
      </rule>
    </rsc_location>
    <rsc_location id="l6" rsc="y5">
      <rule score="INFINITY" id="l6-rule">
        <date_expression operation="in_range" start="2020-01-01" id="l6-rule-expression">
          <duration hours="3" months="2" id="l6-rule-expression-duration"/>
        </date_expression>
      </rule>
    </rsc_location>
    <rsc_location id="l7" rsc="y5">
      <rule score="INFINITY" id="l7-rule">
        <date_expression operation="lt" end="2020-01-01" id="l7-rule-expression"/>
      </rule>
    </rsc_location>
    <rsc_location id="l8" rsc="y5" role="Started" score="INFINITY" node="n10"/>
    <rsc_location id="l9" rsc="y5" role="Started" resource-discovery="exclusive">
      <rule score="INFINITY" id="l9-rule">
        <expression operation="eq" attribute="#uname" value="n10" id="l9-rule-expression"/>
      </rule>
    </rsc_location>
    <rsc_order id="o1" kind="Mandatory" first="y5" first-action="start" then="y6" then-action="stop"/>
    <rsc_order id="o2" kind="Optional" first="y5" then="y6"/>
    <rsc_order id="o3" first="y5" then="y6"/>
    <rsc_order id="o4" kind="Serialize">
      <resource_set id="o4-0">
        <resource_ref id="y5"/>
      </resource_set>
      <resource_set sequential="false" id="o4-1">
        <resource_ref id="y6"/>
        <resource_ref id="y4"/>
      </resource_set>
      <resource_set id="o4-2">
        <resource_ref id="z1"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="o5" kind="Mandatory">
      <resource_set require-all="false" sequential="false" action="start" id="o5-0">
        <resource_ref id="y5"/>
        <resource_ref id="y6"/>
      </resource_set>
      <resource_set action="promote" id="o5-1">
        <resource_ref id="y4"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="o7" kind="Mandatory" symmetrical="true" first="y5" then="y6"/>
    <rsc_order id="o8" kind="Mandatory">
      <resource_set id="o8-0">
        <resource_ref id="y5"/>
      </resource_set>
      <resource_set action="start" id="o8-1">
        <resource_ref id="y6"/>
        <resource_ref id="z1"/>
      </resource_set>
      <resource_set id="o8-2">
        <resource_ref id="z2"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="o9" kind="Mandatory">
      <resource_set sequential="false" id="o9-0">
        <resource_ref id="y5"/>
        <resource_ref id="y6"/>
      </resource_set>
    </rsc_order>
    <rsc_colocation id="c1" score="100" rsc="y5" rsc-role="Promoted" with-rsc="y6" with-rsc-role="Unpromoted"/>
    <rsc_colocation id="c2" score="-INFINITY" node-attribute="color" rsc="y5" with-rsc="y6"/>
    <rsc_colocation id="c4" score="INFINITY">
      <resource_set require-all="false" sequential="false" id="c4-0">
        <resource_ref id="y5"/>
        <resource_ref id="y6"/>
      </resource_set>
      <resource_set id="c4-1">
        <resource_ref id="z1"/>
      </resource_set>
    </rsc_colocation>
    <rsc_colocation id="c5" score="INFINITY" rsc="y5" with-rsc="y6"/>
    <rsc_ticket id="t1" ticket="tick" loss-policy="fence">
      <resource_set role="Promoted" id="t1-0">
        <resource_ref id="y5"/>
      </resource_set>
      <resource_set id="t1-1">
        <resource_ref id="y6"/>
      </resource_set>
    </rsc_ticket>
    <rsc_ticket id="t2" ticket="tick" rsc="y5"/>
  </constraints>
  <tags>
    <tag id="t">
      <obj_ref id="y5"/>
      <obj_ref id="y6"/>
    </tag>
  </tags>
</configuration>
