<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" crm_feature_set="3.19.0" execution-date="1700000000">
<configuration>
<crm_config>
<cluster_property_set id="options">
<nvpair id="x1" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes>
<node id="n1" uname="n1"></node>
<node id="n2" uname="n2"></node>
<node id="n3" uname="n3"></node></nodes>
<resources>
<primitive id="fence" class="stonith" type="fence_xvm"/>
<primitive id="a" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<primitive id="b" class="ocf" provider="pacemaker" type="Dummy">
<operations>
<op id="b-s" name="stop" interval="0"/></operations></primitive></resources>
<constraints></constraints></configuration>
<status>
<node_state id="n1" uname="n1" in_ccm="false" crmd="offline" join="down" expected="member" >
<lrm id="n1">
<lrm_resources>
<lrm_resource id="a" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="a_start_0" operation_key="a_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="55" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="n2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n2">
<lrm_resources>
<lrm_resource id="b" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="b_start_0" operation_key="b_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="56" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" />
<lrm_rsc_op id="b_stop_0" operation_key="b_stop_0" operation="stop" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:1;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="57" rc-code="1" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="n3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n3">
<lrm_resources>
<lrm_resource id="fence" class="stonith"  type="fence_xvm">
<lrm_rsc_op id="fence_start_0" operation_key="fence_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="58" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state></status></cib>
