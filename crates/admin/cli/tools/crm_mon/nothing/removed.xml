<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.0" epoch="1" num_updates="1" admin_epoch="0" have-quorum="1" dc-uuid="1">
<configuration>
<crm_config/>
<nodes>
<node id="1" uname="a"/>
<node id="2" uname="b"/></nodes>
<resources/>
<constraints/>
</configuration>
<status>
<node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
<lrm_resource id="r" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="r_last_0" operation_key="r_stop_0" operation="stop" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0:0;1:1:0:abc" on_node="a" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0"/></lrm_resource></lrm_resources></lrm></node_state>
</status>
</cib>
