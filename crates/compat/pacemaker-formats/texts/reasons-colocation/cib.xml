<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" crm_feature_set="3.19.0" execution-date="1700000000">
<configuration>
<crm_config>
<cluster_property_set id="options">
<nvpair id="x1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes>
<node id="n1" uname="n1"></node>
<node id="n2" uname="n2"></node></nodes>
<resources>
<primitive id="base" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<primitive id="with" class="ocf" provider="pacemaker" type="Dummy"></primitive>
<primitive id="then" class="ocf" provider="pacemaker" type="Dummy"></primitive></resources>
<constraints>
<rsc_order id="o0" first="base" then="then" />
<rsc_colocation id="c1" rsc="with" with-rsc="base" score="INFINITY" />
<rsc_location id="l1" rsc="base" node="n1" score="-INFINITY"/>
<rsc_location id="l2" rsc="base" node="n2" score="-INFINITY"/></constraints></configuration>
<status>
<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n1">
<lrm_resources></lrm_resources></lrm></node_state>
<node_state id="n2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member" >
<lrm id="n2">
<lrm_resources></lrm_resources></lrm></node_state></status></cib>
