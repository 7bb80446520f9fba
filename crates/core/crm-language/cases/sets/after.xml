<configuration>
  <crm_config/>
  <nodes>
    <node uname="n1" id="n1"/>
  </nodes>
  <resources>
    <primitive id="a" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="c" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="d" class="ocf" provider="heartbeat" type="Dummy"/>
  </resources>
  <constraints>
    <rsc_order id="o1" kind="Mandatory">
      <resource_set require-all="false" id="o1-0">
        <resource_ref id="c"/>
        <resource_ref id="a"/>
      </resource_set>
      <resource_set require-all="false" sequential="false" id="o1-1">
        <resource_ref id="d"/>
        <resource_ref id="b"/>
      </resource_set>
      <resource_set id="o1-2">
        <resource_ref id="a"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="o2" kind="Mandatory">
      <resource_set id="o2-0">
        <resource_ref id="d"/>
        <resource_ref id="b"/>
      </resource_set>
      <resource_set id="o2-1">
        <resource_ref id="a"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="o3" kind="Mandatory" symmetrical="false">
      <resource_set id="o3-0">
        <resource_ref id="c"/>
        <resource_ref id="d"/>
        <resource_ref id="a"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="o4" kind="Mandatory">
      <resource_set sequential="false" id="o4-0">
        <resource_ref id="c"/>
        <resource_ref id="d"/>
        <resource_ref id="a"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="o5" kind="Mandatory">
      <resource_set action="start" id="o5-0">
        <resource_ref id="c"/>
      </resource_set>
      <resource_set sequential="false" id="o5-1">
        <resource_ref id="a"/>
        <resource_ref id="b"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="o6">
      <resource_set id="o6-0">
        <resource_ref id="c"/>
        <resource_ref id="d"/>
        <resource_ref id="a"/>
      </resource_set>
    </rsc_order>
    <rsc_colocation id="c1" score="INFINITY">
      <resource_set id="c1-0">
        <resource_ref id="c"/>
        <resource_ref id="d"/>
        <resource_ref id="a"/>
      </resource_set>
      <resource_set role="Started" id="c1-1">
        <resource_ref id="b"/>
      </resource_set>
    </rsc_colocation>
    <rsc_colocation id="c2" score="INFINITY">
      <resource_set require-all="false" sequential="false" id="c2-0">
        <resource_ref id="a"/>
        <resource_ref id="b"/>
      </resource_set>
      <resource_set sequential="false" id="c2-1">
        <resource_ref id="c"/>
        <resource_ref id="d"/>
      </resource_set>
    </rsc_colocation>
    <rsc_location id="lp" score="100" node="n1">
      <resource_set sequential="false" id="lp-0">
        <resource_ref id="c"/>
        <resource_ref id="d"/>
      </resource_set>
    </rsc_location>
    <rsc_location id="lq">
      <resource_set id="lq-0">
        <resource_ref id="c"/>
        <resource_ref id="d"/>
      </resource_set>
      <rule score="100" id="lq-rule">
        <expression operation="eq" attribute="#uname" value="n1" id="lq-rule-expression"/>
      </rule>
    </rsc_location>
    <rsc_ticket id="t1" ticket="tick">
      <resource_set sequential="false" id="t1-0">
        <resource_ref id="c"/>
        <resource_ref id="d"/>
      </resource_set>
    </rsc_ticket>
    <rsc_ticket id="t2" ticket="tick" loss-policy="freeze">
      <resource_set role="Started" id="t2-0">
        <resource_ref id="c"/>
      </resource_set>
      <resource_set id="t2-1">
        <resource_ref id="d"/>
      </resource_set>
    </rsc_ticket>
  </constraints>
</configuration>
