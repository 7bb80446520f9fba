<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.0" epoch="1" num_updates="1" admin_epoch="0" dc-uuid="1" have-quorum="0">
<configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o-node-health-strategy" name="node-health-strategy" value="only-green"/><nvpair id="o-maintenance-mode" name="maintenance-mode" value="true"/><nvpair id="o-stonith-enabled" name="stonith-enabled" value="false"/><nvpair id="o-symmetric-cluster" name="symmetric-cluster" value="false"/><nvpair id="o-no-quorum-policy" name="no-quorum-policy" value="freeze"/><nvpair id="o-stop-all-resources" name="stop-all-resources" value="true"/><nvpair id="o-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/></cluster_property_set></crm_config>
<nodes>
<node id="1" uname="on"></node>
<node id="2" uname="stby"><instance_attributes id="n2"><nvpair id="n2-standby" name="standby" value="true"/></instance_attributes></node>
<node id="3" uname="maint"><instance_attributes id="n3"><nvpair id="n3-maintenance" name="maintenance" value="true"/></instance_attributes></node>
<node id="4" uname="pend"></node>
<node id="5" uname="gone"></node>
<node id="6" uname="unc"></node>
<node id="7" uname="red"><instance_attributes id="n7"><nvpair id="n7-health-x" name="#health-x" value="red"/></instance_attributes></node>
<node id="8" uname="yel"><instance_attributes id="n8"><nvpair id="n8-health-x" name="#health-x" value="yellow"/></instance_attributes></node>
<node id="9" uname="stbyrun"><instance_attributes id="n9"><nvpair id="n9-standby" name="standby" value="true"/></instance_attributes></node>
<node id="10" uname="offstby"><instance_attributes id="n10"><nvpair id="n10-standby" name="standby" value="true"/></instance_attributes></node>
<node id="11" uname="offmaint"><instance_attributes id="n11"><nvpair id="n11-maintenance" name="maintenance" value="true"/></instance_attributes></node>
<node id="12" uname="unpend"></node></nodes>
<resources>
<primitive id="fi" class="ocf" provider="heartbeat" type="Dummy"><operations><op id="fi-o" name="monitor" interval="10s" on-fail="ignore"/></operations></primitive>
<primitive id="multi" class="ocf" provider="heartbeat" type="Dummy"></primitive>
<primitive id="blk" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="blk-m"></meta_attributes><operations><op id="b-o" name="stop" interval="0" on-fail="block"/></operations></primitive>
<primitive id="um" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="um-m"><nvpair id="um-is_managed" name="is-managed" value="false"/></meta_attributes></primitive>
<primitive id="fail" class="ocf" provider="heartbeat" type="Dummy"></primitive>
<primitive id="dis" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="dis-m"><nvpair id="dis-target_role" name="target-role" value="Stopped"/></meta_attributes></primitive>
<primitive id="mm" class="ocf" provider="heartbeat" type="Dummy"></primitive>
<primitive id="sr" class="ocf" provider="heartbeat" type="Dummy"></primitive></resources>
<constraints></constraints>
</configuration>
<status>
<node_state id="1" uname="on" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
<lrm_resource id="fi" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="fi_last_start0" operation_key="fi_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="on" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" />
<lrm_rsc_op id="fi_last_monitor10000" operation_key="fi_monitor_10000" operation="monitor" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;1:1:1:0:abc" on_node="on" call-id="6" rc-code="1" op-status="0" interval="10000" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource>
<lrm_resource id="multi" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="multi_last_start0" operation_key="multi_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="on" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource>
<lrm_resource id="blk" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="blk_last_start0" operation_key="blk_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="on" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" />
<lrm_rsc_op id="blk_last_stop0" operation_key="blk_stop_0" operation="stop" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;1:1:1:0:abc" on_node="on" call-id="5" rc-code="1" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource>
<lrm_resource id="um" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="um_last_start0" operation_key="um_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="on" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource>
<lrm_resource id="fail" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="fail_last_start0" operation_key="fail_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="on" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" />
<lrm_rsc_op id="fail_last_monitor10000" operation_key="fail_monitor_10000" operation="monitor" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;1:1:1:0:abc" on_node="on" call-id="6" rc-code="1" op-status="0" interval="10000" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource>
<lrm_resource id="orph" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="orph_last_start0" operation_key="orph_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="on" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="2" uname="stby" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources></lrm_resources></lrm></node_state>
<node_state id="3" uname="maint" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="3"><lrm_resources>
<lrm_resource id="mm" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="mm_last_start0" operation_key="mm_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="maint" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="4" uname="pend" in_ccm="true" crmd="online" join="pending" expected="member"><lrm id="4"><lrm_resources></lrm_resources></lrm></node_state>
<node_state id="5" uname="gone" in_ccm="false" crmd="offline" join="down" expected="down"><lrm id="5"><lrm_resources></lrm_resources></lrm></node_state>
<node_state id="6" uname="unc" in_ccm="false" crmd="offline" join="down" expected="member"><lrm id="6"><lrm_resources></lrm_resources></lrm></node_state>
<node_state id="7" uname="red" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="7"><lrm_resources></lrm_resources></lrm></node_state>
<node_state id="8" uname="yel" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="8"><lrm_resources>
<lrm_resource id="multi" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="multi_last_start0" operation_key="multi_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="yel" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="9" uname="stbyrun" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="9"><lrm_resources>
<lrm_resource id="sr" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="sr_last_start0" operation_key="sr_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="stbyrun" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="10" uname="offstby" in_ccm="false" crmd="offline" join="down" expected="down"><lrm id="10"><lrm_resources></lrm_resources></lrm></node_state>
<node_state id="11" uname="offmaint" in_ccm="false" crmd="offline" join="down" expected="down"><lrm id="11"><lrm_resources></lrm_resources></lrm></node_state>
</status>
</cib>