<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="rsc1" class="systemd" type="httpd">
        <operations>
          <op id="op-21" name="monitor" interval="10s"/>
        </operations>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc1" class="systemd" type="httpd">
            <lrm_rsc_op id="rsc1_last_0" operation="migrate_to" crm_feature_set="3.20.0" transition-key="43:14:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="40" rc-code="0" op-status="0" interval="0" migrate_source="node1" migrate_target="node2"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc1" class="systemd" type="httpd">
            <lrm_rsc_op id="rsc1_last_failure_0" operation="migrate_from" crm_feature_set="3.20.0" transition-key="63:21:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="60" rc-code="1" op-status="0" interval="0" migrate_source="node1"/>
            <lrm_rsc_op id="rsc1_last_0" operation="migrate_from" crm_feature_set="3.20.0" transition-key="62:20:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="59" rc-code="1" op-status="0" interval="0" migrate_source="node1"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
