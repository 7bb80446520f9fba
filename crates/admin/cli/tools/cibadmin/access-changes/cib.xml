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
      <acl_role id="r"><acl_permission id="r-0" kind="read" xpath="/cib"/></acl_role>
      <acl_role id="all"><acl_permission id="all-0" kind="write" xpath="/cib"/></acl_role>
      <acl_role id="few"><acl_permission id="few-0" kind="write" xpath="//nvpair[@name='maintenance-mode']"/><acl_permission id="few-1" kind="write" xpath="//nvpair[@name='target-role']"/><acl_permission id="few-2" kind="write" object-type="rsc_location"/><acl_permission id="few-3" kind="write" object-type="op"/></acl_role>
      <acl_role id="nopw"><acl_permission id="nopw-0" kind="deny" xpath="//nvpair[@name='passwd']"/></acl_role>
      <acl_role id="prim"><acl_permission id="prim-0" kind="write" object-type="primitive"/></acl_role>
      <acl_role id="noacl"><acl_permission id="noacl-0" kind="deny" xpath="//acls"/></acl_role>
      <acl_target id="u-reader" name="reader"><role id="r"/></acl_target>
      <acl_target id="u-boss" name="boss"><role id="all"/></acl_target>
      <acl_target id="u-oper" name="oper"><role id="r"/><role id="few"/></acl_target>
      <acl_target id="u-blind" name="blind"><role id="few"/></acl_target>
      <acl_target id="u-prim" name="prim"><role id="r"/><role id="prim"/><role id="nopw"/></acl_target>
      <acl_target id="u-most" name="most"><role id="all"/><role id="noacl"/><role id="nopw"/></acl_target>
    </acls>
  </configuration>
  <status><node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/></status>
</cib>
