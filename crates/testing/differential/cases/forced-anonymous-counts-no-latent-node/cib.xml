<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <clone id="clone5">
        <primitive id="rsc6" class="systemd" type="httpd"/>
        <meta_attributes id="set-59">
          <nvpair id="nv-60" name="clone-max" value="4"/>
          <nvpair id="nv-61" name="globally-unique" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="bundle7-1" class="ocf" provider="pacemaker" type="remote"/>
          <lrm_resource id="rsc6:1" class="systemd" type="httpd">
            <lrm_rsc_op id="rsc6:1_monitor_60000" operation="monitor" crm_feature_set="3.20.0" transition-key="49:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="46" rc-code="0" op-status="0" interval="60000"/>
          </lrm_resource>
          <lrm_resource id="rsc6:3" class="systemd" type="httpd">
            <lrm_rsc_op id="rsc6:3_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="52:17:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="49" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
