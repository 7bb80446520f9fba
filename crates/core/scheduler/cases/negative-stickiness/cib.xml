<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="rsc3" class="ocf" provider="pacemaker" type="Stateful">
        <meta_attributes id="set-36">
          <nvpair id="nv-37" name="resource-stickiness" value="-10"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="61:20:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="58" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc3" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc3_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="31:10:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="28" rc-code="0" op-status="0" interval="10000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
