<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" >
<configuration>
<crm_config><cluster_property_set id="p"><nvpair id="p-stonith-enabled" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes>
<node id="1" uname="host1"></node>
<node id="2" uname="host2"></node>
<node id="3" uname="host3"></node>
</nodes>
<resources>
<primitive id="power" class="stonith" type="fence_x"/>
<primitive id="vm1" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="vm1-m"><nvpair id="vm1-allow_migrate" name="allow-migrate" value="true"/></meta_attributes></primitive>
</resources>
<constraints>
<rsc_location id="likes-3" rsc="vm1" node="host3" score="500"/>
</constraints>
<rsc_defaults><meta_attributes id="rd"><nvpair id="rds" name="resource-stickiness" value="100"/></meta_attributes></rsc_defaults>
</configuration>
<status>
<node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
<lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm1_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key="1:1:0:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
<lrm_resource id="vm2" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm2_last_0" operation="monitor" call-id="11" rc-code="7" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
</lrm_resources></lrm></node_state>
<node_state id="2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources>
<lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm1_last_0" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
<lrm_resource id="vm2" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm2_last_0" operation="monitor" call-id="11" rc-code="7" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
</lrm_resources></lrm></node_state>
<node_state id="3" uname="host3" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="3"><lrm_resources>
<lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm1_last_0" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
<lrm_resource id="vm2" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm2_last_0" operation="monitor" call-id="11" rc-code="7" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
</lrm_resources></lrm></node_state>
</status>
</cib>
