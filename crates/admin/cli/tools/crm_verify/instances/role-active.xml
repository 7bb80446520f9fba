<cib validate-with="pacemaker-3.10" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">
<configuration>
<crm_config>
<cluster_property_set id="p">
</cluster_property_set>
</crm_config>
<nodes>
<node id="1" uname="n1">
</node>
<node id="2" uname="n2">
</node>
</nodes>
<resources>
<primitive id="F" class="stonith" type="fence_x"/>
<primitive id="r" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="rm">
<nvpair id="rm1" name="target-role" value="Promoted"/>
</meta_attributes>
</primitive>
</resources>
<constraints>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="1">
<lrm_resources>
<lrm_resource id="r" class="ocf" provider="pacemaker" type="Dummy">
<lrm_rsc_op id="r_last_0" operation_key="r_start_0" operation="start" crm_feature_set="3.0.9" transition-key="2:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1400000000"/>
</lrm_resource>
</lrm_resources>
</lrm>
</node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
</status>
</cib>
