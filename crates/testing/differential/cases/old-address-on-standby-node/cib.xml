<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="false" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <bundle id="bundle4">
        <podman image="web"/>
        <network control-port="3121"/>
        <primitive id="rsc5" class="ocf" provider="pacemaker" type="Dummy"/>
      </bundle>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="st-61" name="standby" value="on"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="bundle4-0" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="bundle4-0_last_failure_0" operation="monitor" crm_feature_set="3.20.0" transition-key="63:21:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="60" rc-code="1" op-status="0" interval="30000" op-digest="6f3c7e233bacb8420fef5f9581190d00"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
