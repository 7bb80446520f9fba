<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <template id="tmpl" class="ocf" type="Dummy"/>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <clone id="clone3">
        <primitive id="rsc5" template="tmpl"/>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="loc-43" rsc="tmpl" node="node1" score="-INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
