<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <group id="grp2">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
      </group>
      <clone id="clone4">
        <primitive id="rsc6" class="systemd" type="httpd"/>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="ord-42" then-action="stop" first="grp2" then="clone4"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="3" uname="node3" in_ccm="1699999970" crmd="1699999970" join="member" expected="member">
      <transient_attributes id="3">
        <instance_attributes id="status-3">
          <nvpair id="st-48" name="shutdown" value="1699999940"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="rsc6:1" class="systemd" type="httpd">
            <lrm_rsc_op id="rsc6:1_monitor_60000" operation="monitor" crm_feature_set="3.20.0" transition-key="57:19:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="54" rc-code="0" op-status="0" interval="60000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
