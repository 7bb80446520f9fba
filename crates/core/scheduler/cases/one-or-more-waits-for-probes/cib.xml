<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <clone id="clone1">
        <primitive id="rsc1" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-22">
          <nvpair id="nv-24" name="globally-unique" value="true"/>
          <nvpair id="nv-25" name="promotable" value="true"/>
          <nvpair id="nv-26" name="clone-min" value="2"/>
        </meta_attributes>
      </clone>
      <clone id="clone2">
        <primitive id="rsc2" class="lsb" type="exim"/>
      </clone>
      <primitive id="fence3" class="stonith" type="fence_xvm"/>
    </resources>
    <constraints>
      <rsc_order id="ord-54" first-action="stop" first="clone1" then="clone2"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc1:0" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc1:0_last_0" operation="start" crm_feature_set="3.20.0" transition-key="27:9:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="24" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc1:1" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc1:1_last_0" operation="promote" crm_feature_set="3.20.0" transition-key="49:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="46" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
