<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0" have-quorum="0" dc-uuid="1">
<!-- n2 has just joined. What runs on n1 is stopped without its answers; but B may run on n1, and needs the group there. -->
<configuration><crm_config/><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/><node id="3" uname="n3"/></nodes>
<resources>
<primitive id="power" class="stonith" type="fence_x"/>
<group id="G">
<primitive id="G1" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="G2" class="ocf" provider="pacemaker" type="Dummy"/>
</group>
<primitive id="B" class="ocf" provider="pacemaker" type="Dummy"/>
</resources><constraints>
<rsc_order id="o" first="G" then="B"/>
</constraints></configuration>
<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
<lrm_resource id="G1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="G1_last_0" operation_key="G1_start_0" operation="start" transition-key="2:1:0:x" transition-magic="0:0;2:1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/></lrm_resource>
<lrm_resource id="G2" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="G2_last_0" operation_key="G2_start_0" operation="start" transition-key="2:1:0:x" transition-magic="0:0;2:1:0:x" call-id="2" rc-code="0" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/></lrm_resource>
</lrm_resources></lrm></node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources>
</lrm_resources></lrm></node_state>
<node_state id="3" uname="n3" in_ccm="false" crmd="offline" join="down" expected="member"><lrm id="3"><lrm_resources>
</lrm_resources></lrm></node_state>
</status></cib>
