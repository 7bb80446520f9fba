<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="false" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="have-watchdog" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="node2"/>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <group id="grp2">
        <primitive id="rsc2" class="systemd" type="httpd"/>
      </group>
      <clone id="clone5">
        <group id="grp5">
          <primitive id="rsc7" class="ocf" provider="heartbeat" type="IPaddr2"/>
        </group>
      </clone>
      <primitive id="rsc11" class="ocf" provider="heartbeat" type="IPaddr2"/>
    </resources>
    <constraints>
      <rsc_order id="ord-63" first="grp2" then="clone5"/>
      <rsc_order id="ord-64" first="clone5" then="rsc11" require-all="false"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc7" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="rsc7_last_failure_0" operation="start" crm_feature_set="3.20.0" transition-key="48:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="45" rc-code="1" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="rsc7" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="rsc7_last_0" operation="start" crm_feature_set="3.20.0" transition-key="34:11:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="31" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
