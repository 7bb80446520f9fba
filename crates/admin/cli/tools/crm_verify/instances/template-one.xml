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
<template id="t1" class="ocf" provider="pacemaker" type="Dummy"/>
<template id="t2" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="a" template="t1"/>
<primitive id="b" template="t2"/>
</resources>
<constraints>
<rsc_colocation id="k" rsc="t1" with-rsc="b" score="5"/>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
</status>
</cib>
