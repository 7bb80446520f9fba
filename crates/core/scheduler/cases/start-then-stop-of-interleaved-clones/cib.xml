<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <clone id="clone1">
        <primitive id="rsc1" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-16">
          <nvpair id="nv-18" name="interleave" value="true"/>
        </meta_attributes>
      </clone>
      <clone id="clone3">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Stateful"/>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="ord-38" then-action="stop" first="clone1" then="clone3"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc1" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc1_last_0" operation="start" crm_feature_set="3.20.0" transition-key="48:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="45" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
