<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" crm_feature_set="3.19.0" execution-date="1700000000">
<configuration>
<crm_config>
<cluster_property_set id="options">
<nvpair id="x1" name="stonith-enabled" value="false"/>
<nvpair id="p0" name="placement-strategy" value="utilization"/></cluster_property_set></crm_config>
<nodes>
<node id="n1" uname="n1">
<utilization id="n1-u">
<nvpair id="n1-u-c" name="cpu" value="4"/></utilization></node>
<node id="n2" uname="n2">
<utilization id="n2-u">
<nvpair id="n2-u-c" name="cpu" value="2"/></utilization></node></nodes>
<resources>
<primitive id="big" class="ocf" provider="pacemaker" type="Dummy">
<utilization id="big-u">
<nvpair id="big-u-c" name="cpu" value="3"/></utilization></primitive>
<primitive id="small" class="ocf" provider="pacemaker" type="Dummy">
<utilization id="small-u">
<nvpair id="small-u-c" name="cpu" value="1"/></utilization></primitive>
<primitive id="huge" class="ocf" provider="pacemaker" type="Dummy">
<utilization id="huge-u">
<nvpair id="huge-u-c" name="cpu" value="9"/></utilization></primitive></resources>
<constraints></constraints></configuration>
<status>
<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n1">
<lrm_resources></lrm_resources></lrm></node_state>
<node_state id="n2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n2">
<lrm_resources></lrm_resources></lrm></node_state></status></cib>
