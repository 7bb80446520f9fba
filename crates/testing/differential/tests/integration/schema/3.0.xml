<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config><cluster_property_set id="p"><nvpair id="p-1" name="cluster-infrastructure" value="1"/></cluster_property_set></crm_config>
    <nodes><node id="a" uname="a" type="ping"/></nodes>
    <resources>
      <bundle id="b"><meta_attributes id="bm"/><rkt image="i" replicas="2" promoted-max="1" options="x"/><network ip-range-start="1" add-host="1" control-port="2" host-netmask="24"><port-mapping id="pm" port="1" internal-port="2"/><port-mapping id="pn" range="1-2"/></network><storage><storage-mapping id="sm" source-dir="/a" target-dir="/b" options="rw"/></storage><primitive id="bp" class="ocf" provider="x" type="t"/></bundle>
      <master id="m"><primitive id="r" class="stonith" type="t"><instance_attributes id="ri"><rule id="ri-r" score="1"><expression id="ri-e" attribute="x" operation="eq" value="1" value-source="param"/></rule><nvpair id="ri-1" name="x" value="x"/></instance_attributes><operations><op id="o" name="monitor" interval="1"><meta_attributes id="om"><nvpair id="om-1" name="x" value="x"/></meta_attributes></op></operations></primitive></master>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc-pattern="^a" resource-discovery="never" score="1" node="a"/>
      <rsc_order id="or"><lifetime><rule id="li" score="1"><date_expression id="ld" operation="in_range" end="1"/></rule></lifetime><resource_set id="s3" kind="Optional"><resource_ref id="m"/></resource_set></rsc_order>
      <rsc_colocation id="co"><resource_set id="s1" ordering="listed"><resource_ref id="b"/></resource_set><resource_set id="s2" score="-INFINITY"><resource_ref id="m"/></resource_set></rsc_colocation>
    </constraints>
    <fencing-topology><fencing-level id="f1" target-attribute="a" target-value="b" index="1" devices="x"/></fencing-topology>
    <acls><acl_target id="u"><role id="ro"/></acl_target><acl_group id="v"><role id="ro"/></acl_group><acl_role id="ro" description="d"><acl_permission id="w1" kind="read" reference="r"/><acl_permission id="w2" kind="deny" object-type="x" attribute="y"/><acl_permission id="w3" kind="write" xpath="/x" description="d"/></acl_role></acls>
    <alerts><alert id="al" path="/x" description="d"><meta_attributes id="alm"/><select><select_attributes><attribute id="sa" name="x"/></select_attributes><select_fencing/><select_nodes/></select><recipient id="re" value="x"><instance_attributes id="rei"/></recipient></alert></alerts>
  </configuration>
</cib>
