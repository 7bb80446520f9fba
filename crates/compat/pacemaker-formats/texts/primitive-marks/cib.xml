<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" crm_feature_set="3.19.0" execution-date="1700000000">
<configuration>
<crm_config>
<cluster_property_set id="options">
<nvpair id="x1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes>
<node id="n1" uname="n1"></node>
<node id="n2" uname="n2"></node></nodes>
<resources>
<primitive id="disabled" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="disabled-m">
<nvpair id="disabled-m-target-role" name="target-role" value="Stopped"/></meta_attributes></primitive>
<primitive id="unmanaged" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="unmanaged-m">
<nvpair id="unmanaged-m-is-managed" name="is-managed" value="false"/></meta_attributes></primitive>
<primitive id="maintained" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="maintained-m">
<nvpair id="maintained-m-maintenance" name="maintenance" value="true"/></meta_attributes></primitive>
<primitive id="failed" class="ocf" provider="pacemaker" type="Dummy">
<operations>
<op id="failed-mon" name="monitor" interval="10s"/></operations></primitive>
<primitive id="blocked" class="ocf" provider="pacemaker" type="Dummy">
<operations>
<op id="b-stop" name="stop" interval="0" on-fail="block"/></operations></primitive>
<primitive id="ignored" class="ocf" provider="pacemaker" type="Dummy">
<operations>
<op id="i-mon" name="monitor" interval="10s" on-fail="ignore"/></operations></primitive>
<primitive id="twice" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="twice-m">
<nvpair id="twice-m-multiple-active" name="multiple-active" value="block"/></meta_attributes></primitive>
<primitive id="started" class="ocf" provider="pacemaker" type="Dummy"></primitive></resources>
<constraints></constraints></configuration>
<status>
<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n1">
<lrm_resources>
<lrm_resource id="disabled" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="disabled_start_0" operation_key="disabled_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="unmanaged" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="unmanaged_start_0" operation_key="unmanaged_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="maintained" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="maintained_start_0" operation_key="maintained_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="failed" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="failed_start_0" operation_key="failed_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="6" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" />
<lrm_rsc_op id="failed_monitor_10000" operation_key="failed_monitor_10000" operation="monitor" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:1;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="7" rc-code="1" op-status="0" interval="10000" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="blocked" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="blocked_start_0" operation_key="blocked_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="8" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" />
<lrm_rsc_op id="blocked_stop_0" operation_key="blocked_stop_0" operation="stop" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:1;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="9" rc-code="1" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="ignored" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="ignored_start_0" operation_key="ignored_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="10" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" />
<lrm_rsc_op id="ignored_monitor_10000" operation_key="ignored_monitor_10000" operation="monitor" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:1;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="11" rc-code="1" op-status="0" interval="10000" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="twice" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="twice_start_0" operation_key="twice_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="12" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="removed" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="removed_start_0" operation_key="removed_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="13" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="n2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n2">
<lrm_resources>
<lrm_resource id="twice" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="twice_start_0" operation_key="twice_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="14" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="started" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="started_start_0" operation_key="started_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="15" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state></status></cib>
