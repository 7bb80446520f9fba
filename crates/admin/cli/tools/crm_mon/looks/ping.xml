<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.0" epoch="1" num_updates="1" admin_epoch="0" dc-uuid="1" have-quorum="1">
<configuration>
<crm_config><cluster_property_set id="o"></cluster_property_set></crm_config>
<nodes>
<node id="1" uname="n1"><instance_attributes id="n1"><nvpair id="n1-zeta" name="zeta" value="v"/></instance_attributes></node>
<node id="2" uname="n2"><instance_attributes id="n2"><nvpair id="n2-zeta" name="zeta" value="v"/></instance_attributes></node>
<node id="3" uname="n3"><instance_attributes id="n3"><nvpair id="n3-zeta" name="zeta" value="v"/></instance_attributes></node></nodes>
<resources>
<clone id="pc">
<primitive id="ping" class="ocf" provider="heartbeat" type="ping"><instance_attributes id="pi"><nvpair id="p1" name="host_list" value="a b"/><nvpair id="p2" name="name" value="conn"/></instance_attributes></primitive>
</clone></resources>
<constraints></constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><transient_attributes id="1"><instance_attributes id="t1"><nvpair id="q1" name="conn" value="0"/><nvpair id="qf1" name="#feature-set" value="3.11.0"/></instance_attributes></transient_attributes><lrm id="1"><lrm_resources>
<lrm_resource id="ping" type="ping" class="ocf" provider="heartbeat">
<lrm_rsc_op id="ping_last_start0" operation_key="ping_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="n1" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"><transient_attributes id="2"><instance_attributes id="t2"><nvpair id="q2" name="conn" value="1"/><nvpair id="qf2" name="#feature-set" value="3.12.0"/></instance_attributes></transient_attributes><lrm id="2"><lrm_resources>
<lrm_resource id="ping" type="ping" class="ocf" provider="heartbeat">
<lrm_rsc_op id="ping_last_start0" operation_key="ping_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="n2" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member"><transient_attributes id="3"><instance_attributes id="t3"><nvpair id="q3" name="conn" value="2"/></instance_attributes></transient_attributes><lrm id="3"><lrm_resources>
<lrm_resource id="ping" type="ping" class="ocf" provider="heartbeat">
<lrm_rsc_op id="ping_last_start0" operation_key="ping_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0;0:1:1:0:abc" on_node="n3" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" /></lrm_resource></lrm_resources></lrm></node_state>
</status>
</cib>