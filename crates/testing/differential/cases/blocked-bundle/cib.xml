<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="rsc5" class="ocf" provider="heartbeat" type="IPaddr2"/>
      <bundle id="bundle6">
        <podman image="web"/>
        <network ip-range-start="10.0.5.1"/>
      </bundle>
    </resources>
    <constraints>
      <rsc_location id="loc-76" rsc="rsc3" node="node1" score="-1"/>
      <rsc_order id="ord-80" first="rsc3" then="rsc5"/>
      <rsc_colocation id="col-83" score="INFINITY" rsc="bundle6" with-rsc="rsc3" rsc-role="Unpromoted"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
