<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
      <bundle id="bundle4">
        <podman image="web" promoted-max="1"/>
        <network control-port="3121"/>
        <primitive id="rsc4" class="ocf" provider="pacemaker" type="Stateful"/>
      </bundle>
    </resources>
    <constraints>
      <rsc_order id="ord-48" first="rsc3" then="bundle4"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="bundle4-podman-0" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="bundle4-podman-0_monitor_60000" operation="monitor" crm_feature_set="3.20.0" transition-key="35:11:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="32" rc-code="0" op-status="0" interval="60000"/>
          </lrm_resource>
          <lrm_resource id="bundle4-0" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="bundle4-0_monitor_30000" operation="monitor" crm_feature_set="3.20.0" transition-key="36:12:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="33" rc-code="0" op-status="0" interval="30000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="bundle4-0" uname="bundle4-0" remote_node="true">
      <transient_attributes id="bundle4-0">
        <instance_attributes id="status-bundle4-0">
          <nvpair id="st-60" name="master-rsc4" value="100"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="bundle4-0">
        <lrm_resources>
          <lrm_resource id="rsc4" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc4_monitor_11000" operation="monitor" crm_feature_set="3.20.0" transition-key="53:17:8:0a0a0a0a-0000-4000-8000-000000000000" call-id="50" rc-code="8" op-status="0" interval="11000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
