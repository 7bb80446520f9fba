<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="false" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node2"/>
      <node id="2" uname="node3"/>
    </nodes>
    <resources>
      <clone id="clone4">
        <primitive id="rsc4" class="ocf" provider="pacemaker" type="Dummy"/>
        <meta_attributes id="set-28">
          <nvpair id="nv-32" name="clone-min" value="2"/>
        </meta_attributes>
      </clone>
      <primitive id="fence5" class="stonith" type="fence_xvm"/>
    </resources>
    <constraints>
      <rsc_order id="ord-43" first="clone4" then="fence5"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc4:2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc4:2_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="62:20:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="59" rc-code="0" op-status="0" interval="10000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node3" in_ccm="false" crmd="offline" join="down" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence5" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence5_last_0" operation="start" crm_feature_set="3.20.0" transition-key="41:13:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="38" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
