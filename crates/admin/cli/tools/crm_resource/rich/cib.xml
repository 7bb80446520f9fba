<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="12" num_updates="3" admin_epoch="0" cib-last-written="Wed Nov 25 10:00:00 2026" update-origin="alice" update-client="cibadmin" update-user="root" have-quorum="1" dc-uuid="1">
<configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">
<nvpair id="o1" name="dc-version" value="3.0.0-3.0.0"/><nvpair id="o2" name="cluster-infrastructure" value="corosync"/><nvpair id="o3" name="cluster-name" value="demo"/><nvpair id="o4" name="stonith-enabled" value="true"/>
</cluster_property_set></crm_config>
<nodes><node id="1" uname="alice"><instance_attributes id="na1"><nvpair id="na11" name="rack" value="left"/></instance_attributes></node><node id="2" uname="bob"/><node id="3" uname="carol"><instance_attributes id="na3"><nvpair id="na31" name="standby" value="on"/></instance_attributes></node></nodes>
<resources>
<primitive id="fence" class="stonith" type="external/ssh" description="kills"><operations><op id="fence-m" name="monitor" interval="60s"/></operations></primitive>
<primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2" description="the address"><meta_attributes id="ipm"><nvpair id="ipm1" name="target-role" value="Stopped"/></meta_attributes></primitive>
<primitive id="web" class="ocf" provider="heartbeat" type="apache"><meta_attributes id="webm"><nvpair id="webm1" name="is-managed" value="false"/></meta_attributes></primitive>
<group id="g"><primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"/><primitive id="db" class="ocf" provider="heartbeat" type="mysql"/></group>
<clone id="c"><primitive id="dlm" class="ocf" provider="pacemaker" type="controld"/></clone>
<clone id="p"><meta_attributes id="pm"><nvpair id="pm1" name="promotable" value="true"/></meta_attributes><primitive id="drbd" class="ocf" provider="linbit" type="drbd"/></clone>
<clone id="cg"><group id="cgg"><primitive id="clvm" class="ocf" provider="heartbeat" type="clvm"/><primitive id="ocfs" class="ocf" provider="heartbeat" type="Filesystem"/></group></clone>
<primitive id="late" class="systemd" type="foo"/>
</resources>
<constraints>
<rsc_location id="cli-ban-web-on-bob" rsc="web" role="Started" node="bob" score="-INFINITY"/>
<rsc_location id="cli-ban-p-on-alice" rsc="p" role="Promoted" node="alice" score="-INFINITY"/>
<rsc_location id="avoid" rsc="late" node="bob" score="-100"/>
<rsc_location id="like" rsc="late" node="alice" score="100"/>
<rsc_ticket id="tk" rsc="late" ticket="site"/>
</constraints>
<tags><tag id="nodes2"><obj_ref id="alice"/><obj_ref id="bob"/></tag><tag id="things"><obj_ref id="web"/><obj_ref id="g"/></tag></tags>
</configuration>
<status><tickets><ticket_state id="site" granted="true" last-granted="1700000000" owner="me"/><ticket_state id="far" granted="false" standby="true"/></tickets>
<node_state id="1" uname="alice" in_ccm="true" crmd="online" join="member" expected="member"><transient_attributes id="1"><instance_attributes id="s1"><nvpair id="s11" name="#feature-set" value="3.20.0"/><nvpair id="s12" name="master-drbd" value="100"/><nvpair id="s13" name="fail-count-web#monitor_10000" value="2"/><nvpair id="s14" name="last-failure-web#monitor_10000" value="1700000000"/></instance_attributes></transient_attributes>
<lrm id="1"><lrm_resources>
<lrm_resource id="fence" class="stonith" type="external/ssh"><lrm_rsc_op id="fence_last_0" operation_key="fence_start_0" operation="start" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" exec-time="12" queue-time="0"/><lrm_rsc_op id="fence_monitor_60000" operation_key="fence_monitor_60000" operation="monitor" transition-key="2:1:0:x" transition-magic="0:0;2:1:0:x" call-id="4" rc-code="0" op-status="0" interval="60000" last-rc-change="1700000002" exec-time="15" queue-time="0"/></lrm_resource>
<lrm_resource id="web" class="ocf" provider="heartbeat" type="apache"><lrm_rsc_op id="web_last_0" operation_key="web_start_0" operation="start" transition-key="3:1:0:x" transition-magic="0:0;3:1:0:x" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" exec-time="12" queue-time="0"/><lrm_rsc_op id="web_last_failure_0" operation_key="web_monitor_10000" operation="monitor" transition-key="4:1:0:x" transition-magic="0:1;4:1:0:x" call-id="6" rc-code="1" op-status="0" interval="10000" last-rc-change="1700000003" exec-time="15" queue-time="0" exit-reason="page is gone"/></lrm_resource>
<lrm_resource id="fs" class="ocf" provider="heartbeat" type="Filesystem"><lrm_rsc_op id="fs_last_0" operation_key="fs_start_0" operation="start" transition-key="5:1:0:x" transition-magic="0:0;5:1:0:x" call-id="7" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" exec-time="12" queue-time="0"/></lrm_resource>
<lrm_resource id="dlm" class="ocf" provider="pacemaker" type="controld"><lrm_rsc_op id="dlm_last_0" operation_key="dlm_start_0" operation="start" transition-key="6:1:0:x" transition-magic="0:0;6:1:0:x" call-id="8" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" exec-time="12" queue-time="0"/></lrm_resource>
<lrm_resource id="drbd" class="ocf" provider="linbit" type="drbd"><lrm_rsc_op id="drbd_last_0" operation_key="drbd_promote_0" operation="promote" transition-key="7:1:0:x" transition-magic="0:0;7:1:0:x" call-id="9" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" exec-time="12" queue-time="0"/></lrm_resource>
<lrm_resource id="clvm" class="ocf" provider="heartbeat" type="clvm"><lrm_rsc_op id="clvm_last_0" operation_key="clvm_start_0" operation="start" transition-key="8:1:0:x" transition-magic="0:0;8:1:0:x" call-id="10" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" exec-time="12" queue-time="0"/></lrm_resource>
</lrm_resources></lrm></node_state>
<node_state id="2" uname="bob" in_ccm="true" crmd="online" join="member" expected="member"><transient_attributes id="2"><instance_attributes id="s2"><nvpair id="s21" name="#feature-set" value="3.20.0"/><nvpair id="s22" name="master-drbd" value="10"/></instance_attributes></transient_attributes>
<lrm id="2"><lrm_resources>
<lrm_resource id="dlm" class="ocf" provider="pacemaker" type="controld"><lrm_rsc_op id="dlm_last_0" operation_key="dlm_start_0" operation="start" transition-key="6:1:0:x" transition-magic="0:0;6:1:0:x" call-id="8" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" exec-time="12" queue-time="0"/></lrm_resource>
<lrm_resource id="drbd" class="ocf" provider="linbit" type="drbd"><lrm_rsc_op id="drbd_last_0" operation_key="drbd_start_0" operation="start" transition-key="7:1:0:x" transition-magic="0:0;7:1:0:x" call-id="9" rc-code="0" op-status="0" interval="0" last-rc-change="1700000001" exec-time="12" queue-time="0"/></lrm_resource>
<lrm_resource id="late" class="systemd" type="foo"><lrm_rsc_op id="late_last_0" operation_key="late_start_0" operation="start" transition-key="7:1:0:x" transition-magic="-1:193;7:1:0:x" call-id="-1" rc-code="193" op-status="-1" interval="0" last-rc-change="1700000001" exec-time="0" queue-time="0"/></lrm_resource>
</lrm_resources></lrm></node_state>
</status></cib>
