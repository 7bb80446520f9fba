<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" crm_feature_set="3.19.0" execution-date="1700000000">
<configuration>
<crm_config>
<cluster_property_set id="options">
<nvpair id="x1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes>
<node id="n1" uname="n1"></node>
<node id="n2" uname="n2"></node></nodes>
<resources>
<primitive id="a" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<primitive id="b" class="ocf" provider="pacemaker" type="Dummy"></primitive></resources>
<constraints>
<rsc_ticket id="rt" rsc="a" ticket="T" loss-policy="stop"/></constraints></configuration>
<status>
<tickets>
<ticket_state id="T" granted="false"/></tickets>
<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n1">
<lrm_resources>
<lrm_resource id="a" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="a_start_0" operation_key="a_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" call-id="64" rc-code="0" op-status="0" interval="0" last-rc-change="1699990000" /></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="n2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n2">
<lrm_resources></lrm_resources></lrm></node_state></status></cib>
