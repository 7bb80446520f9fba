<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.0" epoch="1" num_updates="1" admin_epoch="0" dc-uuid="1" have-quorum="1">
<configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o-node-health-strategy" name="node-health-strategy" value="only-green"/></cluster_property_set></crm_config>
<nodes>
<node id="1" uname="on"><instance_attributes id="n1"><nvpair id="n1-standby" name="standby" value="true"/><nvpair id="n1-maintenance" name="maintenance" value="true"/><nvpair id="n1-health-x" name="#health-x" value="red"/></instance_attributes></node>
<node id="2" uname="m"><instance_attributes id="n2"><nvpair id="n2-maintenance" name="maintenance" value="true"/><nvpair id="n2-health-x" name="#health-x" value="red"/></instance_attributes></node>
<node id="3" uname="s"><instance_attributes id="n3"><nvpair id="n3-standby" name="standby" value="true"/><nvpair id="n3-health-x" name="#health-x" value="red"/></instance_attributes></node>
<node id="4" uname="of"><instance_attributes id="n4"><nvpair id="n4-health-x" name="#health-x" value="red"/></instance_attributes></node></nodes>
<resources>
<primitive id="sf" class="ocf" provider="heartbeat" type="Dummy"><operations><op id="fi-o" name="monitor" interval="10s" on-fail="standby"/></operations></primitive>
<primitive id="blk" class="ocf" provider="heartbeat" type="Dummy"><operations><op id="b-o" name="stop" interval="0" on-fail="block"/></operations></primitive>
<primitive id="dis" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="dis-m"><nvpair id="dis-target_role" name="target-role" value="Stopped"/></meta_attributes></primitive></resources>
<constraints></constraints>
</configuration>
<status>
<node_state id="1" uname="on" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources></lrm_resources></lrm></node_state>
<node_state id="2" uname="m" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources></lrm_resources></lrm></node_state>
<node_state id="3" uname="s" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="3"><lrm_resources>
<lrm_resource id="blk" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="blk_last_start0" operation_key="blk_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="s" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" />
<lrm_rsc_op id="blk_last_stop0" operation_key="blk_stop_0" operation="stop" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;1:1:1:0:abc" on_node="s" call-id="9" rc-code="1" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="4" uname="of" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="4"><lrm_resources>
<lrm_resource id="sf" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="sf_last_start0" operation_key="sf_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="of" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" />
<lrm_rsc_op id="sf_last_monitor10000" operation_key="sf_monitor_10000" operation="monitor" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;1:1:1:0:abc" on_node="of" call-id="6" rc-code="1" op-status="0" interval="10000" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
</status>
</cib>