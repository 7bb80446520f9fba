<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <clone id="clone1">
        <primitive id="rsc1" class="ocf" provider="pacemaker" type="Dummy"/>
        <meta_attributes id="set-13">
          <nvpair id="nv-15" name="clone-min" value="1"/>
        </meta_attributes>
      </clone>
      <primitive id="fence2" class="stonith" type="fence_xvm"/>
    </resources>
    <constraints>
      <rsc_order id="ord-20" kind="Serialize" then-action="stop" first="tag1" then="fence2"/>
    </constraints>
    <tags>
      <tag id="tag1">
        <obj_ref id="clone1"/>
      </tag>
    </tags>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="st-22" name="standby" value="on"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence2" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence2_last_0" operation="start" crm_feature_set="3.20.0" transition-key="54:18:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="-1" rc-code="193" op-status="-1" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
