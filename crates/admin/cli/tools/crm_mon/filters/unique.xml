<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.0" epoch="1" num_updates="1" admin_epoch="0" have-quorum="1" dc-uuid="1">
<configuration>
<crm_config/>
<nodes>
<node id="1" uname="a"/>
<node id="2" uname="b"/>
</nodes>
<resources>
<primitive id="r" class="ocf" provider="heartbeat" type="Dummy"/>
<group id="g">
<primitive id="g1" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="g2" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="g3" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="g4" class="ocf" provider="heartbeat" type="Dummy"/>
</group>
<clone id="c">
<meta_attributes id="cm">
<nvpair id="cmu" name="globally-unique" value="true"/>
</meta_attributes>
<primitive id="d" class="ocf" provider="heartbeat" type="Dummy"/>
</clone>
<clone id="cg">
<meta_attributes id="cgm">
<nvpair id="cgmu" name="globally-unique" value="true"/>
</meta_attributes>
<group id="gg">
<primitive id="m1" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="m2" class="ocf" provider="heartbeat" type="Dummy"/>
</group>
</clone>
</resources>
<constraints>
<rsc_location id="l1" rsc="r" node="a" score="-5"/>
<rsc_location id="l2" rsc="g" node="b" score="-INFINITY"/>
<rsc_location id="l3" rsc="c" node="b" score="-1"/>
<rsc_location id="l4" rsc="r">
<rule id="l4r" score="-7">
<expression id="e4" attribute="#uname" operation="defined"/>
</rule>
</rsc_location>
<rsc_location id="a0" rsc="r" node="b" score="-5"/>
</constraints>
<tags>
<tag id="t">
<obj_ref id="g1"/>
<obj_ref id="g3"/>
</tag>
</tags>
</configuration>
<status>
<node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="1">
<lrm_resources>
<lrm_resource id="d:0" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="x1" operation_key="d:0_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0:0;1:1:0:abc" on_node="a" call-id="5" rc-code="0" op-status="0" interval="0"/>
</lrm_resource>
<lrm_resource id="m1:0" type="Dummy" class="ocf" provider="heartbeat">
<lrm_rsc_op id="x2" operation_key="m1:0_start_0" operation="start" crm-debug-origin="x" crm_feature_set="3.20.0" transition-key="1:1:0:abc" transition-magic="0:0;1:1:0:abc" on_node="a" call-id="6" rc-code="0" op-status="0" interval="0"/>
</lrm_resource>
</lrm_resources>
</lrm>
</node_state>
</status>
</cib>
