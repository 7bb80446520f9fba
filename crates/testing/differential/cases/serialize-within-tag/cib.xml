<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-4" name="node-health-strategy" value="custom"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <primitive id="remote1" class="ocf" provider="pacemaker" type="remote"/>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="ord-31" kind="Serialize" first="clone2" then="tag1"/>
    </constraints>
    <tags>
      <tag id="tag1">
        <obj_ref id="remote1"/>
        <obj_ref id="fence1"/>
      </tag>
    </tags>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="st-37" name="#health-ipmi" value="-20"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="remote1" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="remote1_last_0" operation="start" crm_feature_set="3.20.0" transition-key="60:20:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="57" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
