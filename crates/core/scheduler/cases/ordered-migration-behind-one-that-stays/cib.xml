<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-1" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1"/>
      <node id="2" uname="host2"/>
    </nodes>
    <resources>
      <primitive id="vm1" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="vm1-meta">
          <nvpair id="vm1-migrate" name="allow-migrate" value="true"/>
        </meta_attributes>
      </primitive>
      <primitive id="vm2" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="vm2-meta">
          <nvpair id="vm2-migrate" name="allow-migrate" value="true"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_order id="order" first="vm1" then="vm2" kind="Mandatory"/>
      <rsc_location id="stays" rsc="vm1" node="host1" score="INFINITY"/>
      <rsc_location id="moves" rsc="vm2" node="host2" score="INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="vm1_last_0" operation_key="vm1_start_0" operation="start" crm_feature_set="3.20.0" transition-key="10:1:0:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:0;10:1:0:0a0a0a0a-0000-4000-8000-000000000000" on_node="host1" call-id="10" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" exec-time="1" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="vm2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="vm2_last_0" operation_key="vm2_start_0" operation="start" crm_feature_set="3.20.0" transition-key="11:1:0:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:0;11:1:0:0a0a0a0a-0000-4000-8000-000000000000" on_node="host1" call-id="11" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" exec-time="1" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="vm1_last_0" operation_key="vm1_monitor_0" operation="monitor" crm_feature_set="3.20.0" transition-key="10:1:7:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:7;10:1:7:0a0a0a0a-0000-4000-8000-000000000000" on_node="host2" call-id="10" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" exec-time="1" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="vm2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="vm2_last_0" operation_key="vm2_monitor_0" operation="monitor" crm_feature_set="3.20.0" transition-key="11:1:7:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:7;11:1:7:0a0a0a0a-0000-4000-8000-000000000000" on_node="host2" call-id="11" rc-code="7" op-status="0" interval="0" last-rc-change="1699990000" exec-time="1" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
