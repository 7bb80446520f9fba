<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1">
        <instance_attributes id="set-2">
          <nvpair id="nv-3" name="maintenance" value="true"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <clone id="clone3">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc3:0" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc3:0_last_failure_0" operation="stop" crm_feature_set="3.20.0" transition-key="18:6:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="15" rc-code="1" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
