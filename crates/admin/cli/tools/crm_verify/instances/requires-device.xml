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
<primitive id="r" class="stonith"  type="fence_y">
<meta_attributes id="rm">
<nvpair id="rm1" name="requires" value="unfencing"/>
</meta_attributes>
</primitive>
</resources>
<constraints>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
</status>
</cib>
