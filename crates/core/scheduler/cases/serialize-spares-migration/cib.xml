<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
      <node id="4" uname="node4"/>
    </nodes>
    <resources>
      <primitive id="rsc3" class="lsb" type="exim">
        <meta_attributes id="set-14">
          <nvpair id="nv-15" name="target-role" value="Stopped"/>
        </meta_attributes>
      </primitive>
      <primitive id="rsc4" class="ocf" provider="heartbeat" type="IPaddr2">
        <meta_attributes id="set-21">
          <nvpair id="nv-23" name="allow-migrate" value="true"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="loc-24" rsc="rsc4" node="node1" score="1"/>
      <rsc_order id="ord-26" kind="Serialize" first="rsc3" then="rsc4"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc3" class="lsb" type="exim">
            <lrm_rsc_op id="rsc3_monitor_20000" operation="monitor" crm_feature_set="3.20.0" transition-key="51:17:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="48" rc-code="0" op-status="0" interval="20000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="4" uname="node4" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="4">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="14:4:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="11" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc4" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="rsc4_last_0" operation="start" crm_feature_set="3.20.0" transition-key="38:12:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="35" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
