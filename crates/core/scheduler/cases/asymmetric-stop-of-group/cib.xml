<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <group id="grp1">
        <primitive id="rsc1" class="lsb" type="exim"/>
      </group>
      <group id="grp2">
        <primitive id="rsc4" class="ocf" provider="pacemaker" type="Stateful"/>
      </group>
    </resources>
    <constraints>
      <rsc_order id="ord-41" symmetrical="false" first-action="stop" first="grp1" then="grp2"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="1699999970" crmd="1699999970" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc1" class="lsb" type="exim">
            <lrm_rsc_op id="rsc1_last_0" operation="start" crm_feature_set="3.20.0" transition-key="36:12:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="33" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc4" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc4_last_0" operation="start" crm_feature_set="3.20.0" transition-key="13:4:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="10" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
