<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-24">
          <nvpair id="nv-25" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints>
      <rsc_ticket id="tick-32" rsc="clone2" rsc-role="Started" ticket="ticketA" loss-policy="fence"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc2" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc2_last_0" operation="promote" crm_feature_set="3.20.0" transition-key="31:10:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="28" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
