<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="3" admin_epoch="0" dc-uuid="1" have-quorum="1">
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="opt-acl" name="enable-acl" value="true"/><nvpair id="mm" name="maintenance-mode" value="false"/></cluster_property_set></crm_config>
    <nodes><node id="1" uname="node1"><instance_attributes id="n1"><nvpair id="n1-s" name="standby" value="off"/></instance_attributes></node></nodes>
    <resources>
      <primitive id="a" class="ocf" provider="pacemaker" type="Dummy"><instance_attributes id="a-ia"><nvpair id="a-p" name="passwd" value="geheim"/><nvpair id="a-f" name="fake" value="x"/></instance_attributes><meta_attributes id="a-meta"><nvpair id="a-role" name="target-role" value="Started"/></meta_attributes></primitive>
      <group id="g"><primitive id="b" class="ocf" provider="pacemaker" type="Dummy"/></group>
    </resources>
    <constraints><rsc_location id="loc" rsc="a" node="node1" score="100"/></constraints>
    <acls>
      <acl_role id="path"><acl_permission id="p1" kind="read" xpath="//primitive/.."/></acl_role>
      <acl_role id="attr"><acl_permission id="p2" kind="write" xpath="//primitive[@id='a']/@type"/></acl_role>
      <acl_role id="root"><acl_permission id="p3" kind="read" xpath="/"/></acl_role>
      <acl_role id="noroot"><acl_permission id="p4" kind="deny" xpath="/"/></acl_role>
      <acl_role id="byid"><acl_permission id="p5" kind="read" reference="a"/></acl_role>
      <acl_role id="byname"><acl_permission id="p6" kind="read" object-type="primitive" attribute="type"/><acl_permission id="p6a" kind="deny" object-type="nvpair" attribute="name"/></acl_role>
      <acl_role id="back"><acl_permission id="p7" kind="deny" xpath="//primitive"/><acl_permission id="p7a" kind="write" xpath="//nvpair[@name='fake']"/></acl_role>
      <acl_role id="whole"><acl_permission id="p8" kind="write" xpath="/cib"/></acl_role>
      <acl_role id="status"><acl_permission id="p9" kind="read" xpath="/cib/status"/></acl_role>
      <acl_role id="nothing"><acl_permission id="p10" kind="write" xpath="//nothing"/></acl_role>
      <acl_role id="count"><acl_permission id="p11" kind="read" xpath="count(//nvpair)"/></acl_role>
      <acl_role id="broken"><acl_permission id="p12" kind="read" xpath="//foo["/></acl_role>
      <acl_target id="t-path" name="path"><role id="path"/></acl_target>
      <acl_target id="t-attr" name="attr"><role id="attr"/></acl_target>
      <acl_target id="t-root" name="root"><role id="root"/></acl_target>
      <acl_target id="t-noroot" name="noroot"><role id="noroot"/></acl_target>
      <acl_target id="t-byid" name="byid"><role id="byid"/></acl_target>
      <acl_target id="t-byname" name="byname"><role id="byname"/></acl_target>
      <acl_target id="t-back" name="back"><role id="back"/></acl_target>
      <acl_target id="t-whole" name="whole"><role id="whole"/></acl_target>
      <acl_target id="t-status" name="status"><role id="status"/></acl_target>
      <acl_target id="t-nothing" name="nothing"><role id="nothing"/></acl_target>
      <acl_target id="t-count" name="count"><role id="count"/></acl_target>
      <acl_target id="t-broken" name="broken"><role id="broken"/></acl_target>
      <acl_target id="t-root-noroot" name="root-noroot"><role id="root"/><role id="noroot"/></acl_target>
      <acl_target id="t-root-back" name="root-back"><role id="root"/><role id="back"/></acl_target>
      <acl_target id="t-whole-back" name="whole-back"><role id="whole"/><role id="back"/></acl_target>
      <acl_target id="t-byid-byname" name="byid-byname"><role id="byid"/><role id="byname"/></acl_target>
      <acl_target id="t-whole-byid" name="whole-byid"><role id="whole"/><role id="byid"/></acl_target>
      <acl_target id="t-broken-root" name="broken-root"><role id="broken"/><role id="root"/></acl_target>
    </acls>
  </configuration>
  <status><node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/></status>
</cib>
