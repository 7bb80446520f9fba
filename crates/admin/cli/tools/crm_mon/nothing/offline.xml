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
</clone></resources>
<constraints/>
</configuration>
<status>
</status>
</cib>
