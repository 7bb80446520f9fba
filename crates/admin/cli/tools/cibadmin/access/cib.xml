<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="3" admin_epoch="0" dc-uuid="1" have-quorum="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="opt-acl" name="enable-acl" value="true"/>
        <nvpair id="opt-mm" name="maintenance-mode" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1">
        <instance_attributes id="nodes-1">
          <nvpair id="nodes-1-standby" name="standby" value="off"/>
        </instance_attributes>
      </node>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="a" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="a-ia">
          <nvpair id="a-passwd" name="passwd" value="geheim"/>
          <nvpair id="a-fake" name="fake" value="x"/>
        </instance_attributes>
        <meta_attributes id="a-meta">
          <nvpair id="a-role" name="target-role" value="Started"/>
        </meta_attributes>
        <operations>
          <op id="a-mon" name="monitor" interval="10s"/>
        </operations>
      </primitive>
      <group id="g">
        <primitive id="b" class="ocf" provider="pacemaker" type="Dummy"/>
      </group>
    </resources>
    <constraints>
      <rsc_location id="loc" rsc="a" node="node1" score="100"/>
    </constraints>
    <acls>
      <acl_role id="reader">
        <acl_permission id="reader-cib" kind="read" xpath="/cib"/>
        <acl_permission id="reader-nopass" kind="deny" xpath="//nvpair[@name='passwd']"/>
      </acl_role>
      <acl_role id="oper">
        <acl_permission id="oper-mm" kind="write" xpath="//crm_config//nvpair[@name='maintenance-mode']"/>
        <acl_permission id="oper-role" kind="write" xpath="//resources//meta_attributes/nvpair[@name='target-role']"/>
        <acl_permission id="oper-loc" kind="write" object-type="rsc_location"/>
      </acl_role>
      <acl_role id="admin">
        <acl_permission id="admin-cib" kind="write" xpath="/cib"/>
      </acl_role>
      <acl_target id="daemon">
        <role id="reader"/>
        <role id="oper"/>
      </acl_target>
      <acl_target id="bin">
        <role id="oper"/>
      </acl_target>
      <acl_target id="nobody">
        <role id="admin"/>
      </acl_target>
      <acl_target id="nouser">
        <role id="reader"/>
      </acl_target>
      <acl_group id="proxy">
        <role id="reader"/>
      </acl_group>
    </acls>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
