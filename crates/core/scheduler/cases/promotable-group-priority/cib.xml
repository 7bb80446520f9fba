<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <clone id="clone3">
        <group id="grp3">
          <primitive id="rsc4" class="ocf" provider="pacemaker" type="Stateful">
            <meta_attributes id="set-20">
              <nvpair id="nv-22" name="priority" value="-1"/>
            </meta_attributes>
          </primitive>
        </group>
        <meta_attributes id="set-26">
          <nvpair id="nv-28" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="st-47" name="master-rsc4" value="10"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="54:18:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="51" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
