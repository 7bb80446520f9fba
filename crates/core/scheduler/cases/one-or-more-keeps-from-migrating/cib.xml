<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="heartbeat" type="IPaddr2"/>
      </clone>
      <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="set-17">
          <nvpair id="nv-20" name="allow-migrate" value="true"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_order id="ord-25" first="clone2" then="rsc3" require-all="false"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="3">
        <instance_attributes id="status-3">
          <nvpair id="st-35" name="shutdown" value="1699999940"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="62:20:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="59" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc2" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="rsc2_monitor_20000" operation="monitor" crm_feature_set="3.20.0" transition-key="32:10:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="29" rc-code="0" op-status="0" interval="20000"/>
          </lrm_resource>
          <lrm_resource id="rsc3" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc3_monitor_60000" operation="monitor" crm_feature_set="3.20.0" transition-key="50:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="47" rc-code="0" op-status="0" interval="60000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
