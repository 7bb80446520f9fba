<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.0" epoch="1" num_updates="1" admin_epoch="0" have-quorum="1" dc-uuid="1">
<configuration>
<crm_config/>
<nodes>
<node id="1" uname="a"/>
<node id="2" uname="b"/></nodes>
<resources>
<primitive id="r" class="ocf" provider="heartbeat" type="Dummy"/>
<group id="g">
<primitive id="g1" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="g2" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="g3" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="g4" class="ocf" provider="heartbeat" type="Dummy"/>
</group>
<clone id="c">
<primitive id="d" class="ocf" provider="heartbeat" type="Dummy"/>
</clone>
<clone id="cg">
<group id="gg">
<primitive id="m1" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="m2" class="ocf" provider="heartbeat" type="Dummy"/>
</group>
</clone></resources>
<constraints>
<rsc_location id="l1" rsc="r" node="a" score="-5"/>
<rsc_location id="l2" rsc="g" node="b" score="-INFINITY"/>
<rsc_location id="l3" rsc="c" node="b" score="-1"/>
<rsc_location id="l4" rsc="r"><rule id="l4r" score="-7"><expression id="e4" attribute="#uname" operation="defined"/></rule></rsc_location>
<rsc_location id="a0" rsc="r" node="b" score="-5"/>
</constraints>
<tags><tag id="t"><obj_ref id="g1"/><obj_ref id="g3"/></tag></tags>
</configuration>
<status>
<node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"/>
</status>
</cib>
