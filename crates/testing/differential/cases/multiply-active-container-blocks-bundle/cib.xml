<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <bundle id="bundle5">
        <meta_attributes id="set-48">
          <nvpair id="nv-49" name="multiple-active" value="block"/>
        </meta_attributes>
        <podman image="web"/>
        <network ip-range-start="10.0.4.1"/>
        <primitive id="rsc6" class="ocf" provider="pacemaker" type="Stateful"/>
      </bundle>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="bundle5-podman-0" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="bundle5-podman-0_last_0" operation="start" crm_feature_set="3.20.0" transition-key="62:20:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="-1" rc-code="193" op-status="-1" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="bundle5-podman-0" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="bundle5-podman-0_last_0" operation="start" crm_feature_set="3.20.0" transition-key="40:13:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="37" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="bundle5-0" uname="bundle5-0" remote_node="true"/>
  </status>
</cib>
