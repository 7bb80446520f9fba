<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" crm_feature_set="3.19.0" execution-date="1700000000">
<configuration>
<crm_config>
<cluster_property_set id="options">
<nvpair id="x1" name="stonith-enabled" value="false"/>
<nvpair id="p0" name="stop-orphan-resources" value="false"/></cluster_property_set></crm_config>
<nodes>
<node id="n1" uname="n1"></node>
<node id="n2" uname="n2"></node></nodes>
<resources>
<primitive id="a" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<clone id="k">
<meta_attributes id="k-m">
<nvpair id="k-m-clone-max" name="clone-max" value="1"/></meta_attributes>
<primitive id="kp" class="ocf" provider="pacemaker" type="Dummy"></primitive></clone></resources>
<constraints></constraints></configuration>
<status>
<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n1">
<lrm_resources>
<lrm_resource id="a" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="a_start_0" operation_key="a_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="48" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="gone" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="gone_start_0" operation_key="gone_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="49" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource>
<lrm_resource id="kp" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="kp_start_0" operation_key="kp_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="50" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="n2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n2">
<lrm_resources>
<lrm_resource id="kp" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="kp_start_0" operation_key="kp_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="51" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state></status></cib>
