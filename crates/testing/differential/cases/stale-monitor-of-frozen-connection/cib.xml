<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="4" uname="node4"/>
    </nodes>
    <resources>
      <bundle id="bundle4">
        <podman image="web" replicas="2"/>
        <network control-port="3121"/>
        <primitive id="rsc4" class="ocf" provider="pacemaker" type="Dummy"/>
      </bundle>
    </resources>
    <constraints>
      <rsc_ticket id="tick-40" rsc="bundle4" ticket="ticketA" loss-policy="freeze"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="set-43">
        <nvpair id="nv-44" name="failure-timeout" value="60s"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="4" uname="node4" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="4">
        <lrm_resources>
          <lrm_resource id="bundle4-1" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="bundle4-1_monitor_30000" operation="monitor" crm_feature_set="3.20.0" transition-key="47:15:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="44" rc-code="0" op-status="0" interval="30000" on_node="node4"/>
            <lrm_rsc_op id="bundle4-1_last_failure_0" operation="monitor" crm_feature_set="3.20.0" transition-key="48:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="45" rc-code="7" op-status="0" interval="30000" last-rc-change="1699999121" on_node="node4"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
