<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="false" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="no-quorum-policy" value="freeze"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="rsc1" class="systemd" type="httpd"/>
      <primitive id="rsc4" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="set-20">
          <nvpair id="nv-22" name="requires" value="unfencing"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc1" class="systemd" type="httpd">
            <lrm_rsc_op id="rsc1_monitor_60000" operation="monitor" crm_feature_set="3.20.0" transition-key="26:8:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="23" rc-code="0" op-status="0" interval="60000"/>
          </lrm_resource>
          <lrm_resource id="fence7" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence7_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="37:12:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="34" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
