<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="fence2" class="stonith" type="fence_xvm"/>
      <clone id="clone3">
        <primitive id="rsc3" class="lsb" type="exim"/>
        <meta_attributes id="set-19">
          <nvpair id="nv-20" name="priority" value="10"/>
          <nvpair id="nv-21" name="critical" value="false"/>
        </meta_attributes>
      </clone>
      <primitive id="rsc4" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_colocation id="col-31" score="INFINITY">
        <resource_set id="rset-33" ordering="listed">
          <resource_ref id="clone3"/>
          <resource_ref id="rsc4"/>
        </resource_set>
      </rsc_colocation>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="st-35" name="fail-count-rsc3#start_0" value="INFINITY"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc4" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc4_monitor_60000" operation="monitor" crm_feature_set="3.20.0" transition-key="16:5:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="13" rc-code="0" op-status="0" interval="60000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
