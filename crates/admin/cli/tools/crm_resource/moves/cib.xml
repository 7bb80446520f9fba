<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="41" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1"/>
      <node id="2" uname="host2"/>
      <node id="3" uname="host3"/>
    </nodes>
    <resources>
      <primitive id="a" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="a-instance_attributes">
          <nvpair id="a-instance_attributes-state" name="state" value="/run/a"/>
          <nvpair id="a-instance_attributes-op_sleep" name="op_sleep" value="0"/>
        </instance_attributes>
        <meta_attributes id="a-meta_attributes">
          <nvpair id="a-meta_attributes-resource-stickiness" name="resource-stickiness" value="10"/>
        </meta_attributes>
        <utilization id="a-utilization">
          <nvpair id="a-utilization-cpu" name="cpu" value="2"/>
        </utilization>
        <operations>
          <op id="a-monitor-10s" name="monitor" interval="10s"/>
        </operations>
      </primitive>
      <primitive id="b" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="s" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="s-meta_attributes">
          <nvpair id="s-meta_attributes-target-role" name="target-role" value="Stopped"/>
        </meta_attributes>
      </primitive>
      <template id="tpl" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="tpl-ia">
          <nvpair id="tpl-ia-fake" name="fake" value="x"/>
        </instance_attributes>
      </template>
      <primitive id="t" template="tpl"/>
      <group id="g">
        <primitive id="g1" class="ocf" provider="pacemaker" type="Dummy"/>
        <primitive id="g2" class="ocf" provider="heartbeat" type="Dummy"/>
      </group>
      <clone id="c-clone">
        <primitive id="c" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
      <clone id="ms">
        <meta_attributes id="ms-meta_attributes">
          <nvpair id="ms-meta_attributes-promotable" name="promotable" value="true"/>
        </meta_attributes>
        <primitive id="r" class="ocf" provider="pacemaker" type="Stateful"/>
      </clone>
      <primitive id="f" class="stonith" type="fence_dummy"/>
    </resources>
    <constraints>
      <rsc_location id="a-on-1" rsc="a" node="host1" score="100"/>
      <rsc_colocation id="b-with-a" rsc="b" with-rsc="a" score="INFINITY"/>
      <rsc_colocation id="g-with-b" rsc="g" with-rsc="b" score="50"/>
      <rsc_location id="promoted-2" rsc="ms">
        <rule id="promoted-2-rule" role="Promoted" score="100">
          <expression id="promoted-2-expr" attribute="#uname" operation="eq" value="host2"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-master-r" name="master-r" value="10"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="a" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="a_last_0" operation_key="a_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="a5700ff3e064ae285fb7655c9fd8f4ba"/>
            <lrm_rsc_op id="a_monitor_10000" operation_key="a_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="5b2fad3511ba0d7e6588e4433da8489d"/>
          </lrm_resource>
          <lrm_resource id="b" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="b_last_0" operation_key="b_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="s" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="s_last_0" operation_key="s_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="t" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="t_last_0" operation_key="t_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="2f3053c186c302267ea73444a8af3d19"/>
          </lrm_resource>
          <lrm_resource id="g1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="g1_last_0" operation_key="g1_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="g2" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="g2_last_0" operation_key="g2_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="c" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="c_last_0" operation_key="c_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="r" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="r_last_0" operation_key="r_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="f" class="stonith" type="fence_dummy">
            <lrm_rsc_op id="f_last_0" operation_key="f_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="status-2-master-r" name="master-r" value="10"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="a" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="a_last_0" operation_key="a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="a5700ff3e064ae285fb7655c9fd8f4ba"/>
          </lrm_resource>
          <lrm_resource id="b" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="b_last_0" operation_key="b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="s" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="s_last_0" operation_key="s_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="t" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="t_last_0" operation_key="t_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="2f3053c186c302267ea73444a8af3d19"/>
          </lrm_resource>
          <lrm_resource id="g1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="g1_last_0" operation_key="g1_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="g2" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="g2_last_0" operation_key="g2_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="c" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="c_last_0" operation_key="c_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="r" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="r_last_0" operation_key="r_promote_0" operation="promote" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="f" class="stonith" type="fence_dummy">
            <lrm_rsc_op id="f_last_0" operation_key="f_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="host3" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="a" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="a_last_0" operation_key="a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="a5700ff3e064ae285fb7655c9fd8f4ba"/>
          </lrm_resource>
          <lrm_resource id="b" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="b_last_0" operation_key="b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="s" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="s_last_0" operation_key="s_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="t" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="t_last_0" operation_key="t_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="2f3053c186c302267ea73444a8af3d19"/>
          </lrm_resource>
          <lrm_resource id="g1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="g1_last_0" operation_key="g1_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="g2" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="g2_last_0" operation_key="g2_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="c" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="c_last_0" operation_key="c_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="r" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="r_last_0" operation_key="r_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="f" class="stonith" type="fence_dummy">
            <lrm_rsc_op id="f_last_0" operation_key="f_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host3" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1795627281" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
