<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <clone id="clone3">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Stateful"/>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc3" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc3_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="56:18:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="-1" rc-code="193" op-status="-1" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="1699995000" crmd="1699995000" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="27:9:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="24" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc3" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc3_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="24:8:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="21" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
