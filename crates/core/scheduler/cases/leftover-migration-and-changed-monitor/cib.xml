<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="rsc4" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op id="op-23" name="monitor" interval="60s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_colocation id="col-27" score="50" rsc="rsc4" with-rsc="rsc2"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="1699999700" crmd="1699999700" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="monitor" crm_feature_set="3.20.0" transition-key="15:5:7:0a0a0a0a-0000-4000-8000-000000000000" call-id="12" rc-code="7" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc4" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc4_monitor_60000" operation="monitor" crm_feature_set="3.20.0" transition-key="13:4:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="10" rc-code="0" op-status="0" interval="60000"/>
            <lrm_rsc_op id="rsc4_last_0" operation="migrate_to" crm_feature_set="3.20.0" transition-key="14:4:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="11" rc-code="0" op-status="0" interval="0" migrate_source="node1" migrate_target="node2"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc4" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc4_last_0" operation="migrate_from" crm_feature_set="3.20.0" transition-key="58:19:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="55" rc-code="0" op-status="0" interval="0" migrate_source="node1"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
