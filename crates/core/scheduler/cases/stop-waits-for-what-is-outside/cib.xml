<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="heartbeat" type="IPaddr2">
          <meta_attributes id="set-13">
            <nvpair id="nv-14" name="migration-threshold" value="1"/>
          </meta_attributes>
        </primitive>
      </clone>
      <clone id="clone3">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Stateful">
          <instance_attributes id="set-19">
            <nvpair id="nv-20" name="fake" value="two"/>
            <nvpair id="nv-21" name="delay" value="3"/>
          </instance_attributes>
          <operations>
            <op id="op-24" name="monitor" interval="10s" timeout="30s"/>
          </operations>
        </primitive>
        <meta_attributes id="set-25">
          <nvpair id="nv-26" name="promotable" value="true"/>
          <nvpair id="nv-27" name="interleave" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="ord-31" first="clone2" then="clone3"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="st-32" name="fail-count-rsc2#monitor_0" value="1"/>
          <nvpair id="st-34" name="master-rsc3" value="100"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="44:14:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="41" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc3" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc3_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="62:20:8:0a0a0a0a-0000-4000-8000-000000000000" call-id="59" rc-code="8" op-status="0" interval="10000" op-digest="461bf2a05c10304db03d806af652e50d"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
