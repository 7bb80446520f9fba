<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" crm_feature_set="3.19.0" execution-date="1700000000">
<configuration>
<crm_config>
<cluster_property_set id="options">
<nvpair id="x1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes>
<node id="n1" uname="n1"></node>
<node id="n2" uname="n2"></node></nodes>
<resources>
<primitive id="starting" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<primitive id="stopping" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<primitive id="checked" class="ocf" provider="pacemaker" type="Dummy">
<operations>
<op id="checked-mon" name="monitor" interval="10s"/></operations></primitive>
<primitive id="leaving" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="leaving-m">
<nvpair id="leaving-m-allow-migrate" name="allow-migrate" value="true"/></meta_attributes></primitive></resources>
<constraints></constraints></configuration>
<status>
<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n1">
<lrm_resources>
<lrm_resource id="starting" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="starting_start_0" operation_key="starting_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="-1:193;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="29" rc-code="193" op-status="-1" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="stopping" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="stopping_start_0" operation_key="stopping_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="30" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" />
<lrm_rsc_op id="stopping_stop_0" operation_key="stopping_stop_0" operation="stop" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="-1:193;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="31" rc-code="193" op-status="-1" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="checked" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="checked_start_0" operation_key="checked_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="32" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" />
<lrm_rsc_op id="checked_monitor_10000" operation_key="checked_monitor_10000" operation="monitor" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="-1:193;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="33" rc-code="193" op-status="-1" interval="10000" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="leaving" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="leaving_start_0" operation_key="leaving_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="34" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" />
<lrm_rsc_op id="leaving_migrate_to_0" operation_key="leaving_migrate_to_0" operation="migrate_to" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="-1:193;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="35" rc-code="193" op-status="-1" interval="0" last-rc-change="1699990000" migrate_source="n1" migrate_target="n2"/></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="n2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n2">
<lrm_resources></lrm_resources></lrm></node_state></status></cib>
