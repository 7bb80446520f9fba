<configuration>
  <crm_config/>
  <nodes/>
  <resources>
    <primitive id="p1" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="p2" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="p3" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="p4" class="ocf" provider="heartbeat" type="Dummy"/>
  </resources>
  <constraints>
    <rsc_order id="a1">
      <resource_set id="a1-0">
        <resource_ref id="p1"/>
      </resource_set>
      <resource_set sequential="false" action="stop" id="a1-1">
        <resource_ref id="p2"/>
      </resource_set>
      <resource_set sequential="false" id="a1-2">
        <resource_ref id="p3"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="a2">
      <resource_set require-all="false" sequential="false" id="a2-0">
        <resource_ref id="p1"/>
      </resource_set>
      <resource_set require-all="false" action="stop" id="a2-1">
        <resource_ref id="p2"/>
      </resource_set>
      <resource_set require-all="false" id="a2-2">
        <resource_ref id="p3"/>
      </resource_set>
      <resource_set id="a2-3">
        <resource_ref id="p4"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="a3">
      <resource_set action="stop" id="a3-0">
        <resource_ref id="p1"/>
      </resource_set>
      <resource_set id="a3-1">
        <resource_ref id="p2"/>
      </resource_set>
      <resource_set sequential="false" id="a3-2">
        <resource_ref id="p3"/>
      </resource_set>
      <resource_set require-all="false" id="a3-3">
        <resource_ref id="p4"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="a4">
      <resource_set sequential="false" id="a4-0">
        <resource_ref id="p1"/>
      </resource_set>
      <resource_set sequential="false" action="stop" id="a4-1">
        <resource_ref id="p2"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="a5">
      <resource_set id="a5-0">
        <resource_ref id="p1"/>
        <resource_ref id="p2"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="a6">
      <resource_set id="a6-0">
        <resource_ref id="p1"/>
        <resource_ref id="p2"/>
        <resource_ref id="p3"/>
      </resource_set>
    </rsc_order>
    <rsc_colocation id="a7" score="INFINITY">
      <resource_set id="a7-0">
        <resource_ref id="p1"/>
        <resource_ref id="p2"/>
      </resource_set>
    </rsc_colocation>
    <rsc_order id="a8">
      <resource_set id="a8-0">
        <resource_ref id="p1"/>
        <resource_ref id="p2"/>
      </resource_set>
      <resource_set id="a8-1">
        <resource_ref id="p3"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="a9">
      <resource_set require-all="false" sequential="false" id="a9-0">
        <resource_ref id="p1"/>
        <resource_ref id="p2"/>
      </resource_set>
      <resource_set require-all="false" id="a9-1">
        <resource_ref id="p3"/>
        <resource_ref id="p4"/>
      </resource_set>
    </rsc_order>
    <rsc_order id="b1">
      <resource_set action="stop" id="b1-0">
        <resource_ref id="p1"/>
      </resource_set>
      <resource_set sequential="false" id="b1-1">
        <resource_ref id="p2"/>
        <resource_ref id="p3"/>
      </resource_set>
      <resource_set sequential="false" id="b1-2">
        <resource_ref id="p4"/>
      </resource_set>
    </rsc_order>
  </constraints>
</configuration>
