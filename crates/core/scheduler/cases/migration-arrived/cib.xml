<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="o1" name="stonith-enabled" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1"/>
      <node id="2" uname="host2"/>
      <node id="3" uname="host3"/>
    </nodes>
    <resources>
      <primitive id="power" class="stonith" type="fence_hafen_lab"/>
      <primitive id="vm1" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="vm1-meta">
          <nvpair id="m1" name="allow-migrate" value="true"/>
        </meta_attributes>
        <operations>
          <op id="vm1-monitor" name="monitor" interval="10s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="cli-prefer-vm1" rsc="vm1" node="host3" score="INFINITY"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair id="rsc-options-stickiness" name="resource-stickiness" value="100"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="power" class="stonith" type="fence_hafen_lab">
            <lrm_rsc_op id="power_last_0" operation_key="power_start_0" operation="start" crm_feature_set="3.20.0" transition-key="1:1:0:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:0;1:1:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="vm1_last_0" operation_key="vm1_migrate_to_0" operation="migrate_to" crm_feature_set="3.20.0" transition-key="8:1:0:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:0;8:1:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="8" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" migrate_source="host1" migrate_target="host3"/>
            <lrm_rsc_op id="vm1_monitor_10000" operation_key="vm1_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="6:1:0:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:0;6:1:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="6" rc-code="0" op-status="0" interval="10000" last-rc-change="1699990000" exec-time="0" queue-time="0" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="power" class="stonith" type="fence_hafen_lab">
            <lrm_rsc_op id="power_last_0" operation_key="power_monitor_0" operation="monitor" crm_feature_set="3.20.0" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:7;1:1:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="vm1_last_0" operation_key="vm1_monitor_0" operation="monitor" crm_feature_set="3.20.0" transition-key="5:1:7:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:7;5:1:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="5" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="host3" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="power" class="stonith" type="fence_hafen_lab">
            <lrm_rsc_op id="power_last_0" operation_key="power_monitor_0" operation="monitor" crm_feature_set="3.20.0" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:7;1:1:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="vm1_last_0" operation_key="vm1_migrate_from_0" operation="migrate_from" crm_feature_set="3.20.0" transition-key="9:1:0:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:0;9:1:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="9" rc-code="0" op-status="0" interval="0" last-rc-change="1699990005" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" migrate_source="host1" migrate_target="host3"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
