<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" crm_feature_set="3.19.0" execution-date="1700000000">
<configuration>
<crm_config>
<cluster_property_set id="options">
<nvpair id="x1" name="stonith-enabled" value="false"/>
<nvpair id="p0" name="node-health-strategy" value="migrate-on-red"/></cluster_property_set></crm_config>
<nodes>
<node id="n1" uname="n1"></node>
<node id="n2" uname="n2">
<instance_attributes id="ia-n2">
<nvpair id="ia-n2-0" name="standby" value="on"/></instance_attributes></node>
<node id="N3" uname="N3">
<instance_attributes id="ia-N3">
<nvpair id="ia-N3-0" name="standby" value="on"/></instance_attributes></node>
<node id="n10" uname="n10"></node>
<node id="n4" uname="n4">
<instance_attributes id="ia-n4">
<nvpair id="ia-n4-0" name="maintenance" value="true"/></instance_attributes></node>
<node id="n5" uname="n5">
<instance_attributes id="ia-n5">
<nvpair id="ia-n5-0" name="#health-disk" value="yellow"/></instance_attributes></node>
<node id="n6" uname="n6"></node></nodes>
<resources>
<primitive id="r" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<primitive id="s" class="ocf" provider="pacemaker" type="Dummy"></primitive></resources>
<constraints></constraints></configuration>
<status>
<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n1">
<lrm_resources>
<lrm_resource id="r" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="r_start_0" operation_key="r_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="n2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n2">
<lrm_resources>
<lrm_resource id="s" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="s_start_0" operation_key="s_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="N3" uname="N3" in_ccm="false" crmd="offline" join="down" expected="member" >
<lrm id="N3">
<lrm_resources></lrm_resources></lrm></node_state>
<node_state id="n10" uname="n10" in_ccm="false" crmd="offline" join="down" expected="member" >
<lrm id="n10">
<lrm_resources></lrm_resources></lrm></node_state>
<node_state id="n4" uname="n4" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n4">
<lrm_resources></lrm_resources></lrm></node_state>
<node_state id="n5" uname="n5" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n5">
<lrm_resources></lrm_resources></lrm></node_state>
<node_state id="n6" uname="n6" in_ccm="true" crmd="online" join="pending" expected="member"/></status></cib>
