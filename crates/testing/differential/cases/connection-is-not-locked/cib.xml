<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-3" name="shutdown-lock" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="rsc6" class="ocf" provider="heartbeat" type="VirtualDomain">
        <meta_attributes id="set-39">
          <nvpair id="nv-40" name="remote-node" value="guest2"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="st-43" name="shutdown" value="1699999940"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="guest2" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="guest2_monitor_30000" operation="monitor" crm_feature_set="3.20.0" transition-key="43:14:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="40" rc-code="0" op-status="0" interval="30000"/>
          </lrm_resource>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="start" crm_feature_set="3.20.0" transition-key="64:21:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="61" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
