<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <clone id="clone3">
        <group id="grp3">
          <primitive id="rsc4" class="ocf" provider="pacemaker" type="Stateful"/>
          <primitive id="rsc5" class="ocf" provider="pacemaker" type="Stateful"/>
        </group>
        <meta_attributes id="set-46">
          <nvpair id="nv-47" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence3" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence3_last_0" operation="start" crm_feature_set="3.20.0" transition-key="29:9:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="26" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc4" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc4_last_0" operation="promote" crm_feature_set="3.20.0" transition-key="43:14:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="40" rc-code="1" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc5" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc5_last_0" operation="start" crm_feature_set="3.20.0" transition-key="56:18:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="53" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
