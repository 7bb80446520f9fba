<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
        <nvpair id="nv-3" name="maintenance-mode" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <clone id="clone1">
        <primitive id="rsc1" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
      <primitive id="rsc4" class="ocf" provider="heartbeat" type="VirtualDomain">
        <meta_attributes id="set-34">
          <nvpair id="nv-35" name="remote-node" value="guest1"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="rsc4" class="ocf" provider="heartbeat" type="VirtualDomain">
            <lrm_rsc_op id="rsc4_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="48:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="45" rc-code="0" op-status="0" interval="10000"/>
          </lrm_resource>
          <lrm_resource id="guest1" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="guest1_last_failure_0" operation="monitor" crm_feature_set="3.20.0" transition-key="49:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="46" rc-code="1" op-status="0" interval="30000"/>
          </lrm_resource>
          <lrm_resource id="guest2" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="guest2_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="51:17:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="48" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="guest1" uname="guest1" remote_node="true">
      <lrm id="guest1">
        <lrm_resources>
          <lrm_resource id="rsc1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc1_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="30:10:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="27" rc-code="0" op-status="0" interval="10000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
