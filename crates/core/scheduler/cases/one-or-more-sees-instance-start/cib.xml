<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <clone id="clone2">
        <group id="grp2">
          <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
        </group>
      </clone>
      <primitive id="rsc4" class="ocf" provider="heartbeat" type="IPaddr2"/>
    </resources>
    <constraints>
      <rsc_order id="ord-41">
        <resource_set id="rset-42">
          <resource_ref id="fence1"/>
          <resource_ref id="clone2"/>
        </resource_set>
      </rsc_order>
      <rsc_order id="ord-44" first="clone2" then="rsc4" require-all="false"/>
      <rsc_ticket id="tick-46" rsc="clone2" ticket="ticketB"/>
      <rsc_ticket id="tick-47" rsc="fence1" ticket="ticketB"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="1699999700" crmd="1699999700" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="17:5:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="14" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
