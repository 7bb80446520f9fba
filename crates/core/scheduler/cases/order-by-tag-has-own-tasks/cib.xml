<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="4" uname="node4"/>
    </nodes>
    <resources>
      <clone id="clone3">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Stateful"/>
      </clone>
      <primitive id="rsc5" class="ocf" provider="heartbeat" type="IPaddr2"/>
    </resources>
    <constraints>
      <rsc_order id="ord-42" first-action="stop" first="tag2" then="rsc5"/>
    </constraints>
    <tags>
      <tag id="tag2">
        <obj_ref id="clone3"/>
      </tag>
    </tags>
  </configuration>
  <status>
    <node_state id="4" uname="node4" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="4">
        <lrm_resources>
          <lrm_resource id="gone1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="gone1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="36:12:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="33" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
