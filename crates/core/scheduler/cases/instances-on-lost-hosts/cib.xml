<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
      <node id="3" uname="node3"/>
      <node id="5" uname="node5"/>
    </nodes>
    <resources>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
        <meta_attributes id="set-26">
          <nvpair id="nv-27" name="clone-max" value="4"/>
          <nvpair id="nv-28" name="globally-unique" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="15:5:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="12" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc2:1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc2:1_last_failure_0" operation="stop" crm_feature_set="3.20.0" transition-key="65:21:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="62" rc-code="1" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc2:3" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc2:3_last_0" operation="start" crm_feature_set="3.20.0" transition-key="12:4:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="9" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="5" uname="node5" in_ccm="false" crmd="offline" join="down" expected="member">
      <lrm id="5">
        <lrm_resources>
          <lrm_resource id="rsc2:2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc2:2_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="51:17:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="48" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
