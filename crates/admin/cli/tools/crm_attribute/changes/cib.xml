<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="3" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
        <nvpair id="cib-bootstrap-options-no-quorum-policy" name="no-quorum-policy" value="freeze"/>
      </cluster_property_set>
      <cluster_property_set id="night">
        <rule id="night-rule" score="10" boolean-op="and"><date_expression id="night-date" operation="date_spec"><date_spec id="night-spec" hours="0-5"/></date_expression></rule>
        <nvpair id="night-no-quorum-policy" name="no-quorum-policy" value="stop"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1">
        <instance_attributes id="nodes-1">
          <nvpair id="nodes-1-rack" name="rack" value="7"/>
          <nvpair id="nodes-1-empty" name="empty" value=""/>
        </instance_attributes>
        <utilization id="nodes-1-utilization"><nvpair id="nodes-1-utilization-cpu" name="cpu" value="8"/></utilization>
      </node>
      <node id="2" uname="host2"/>
    </nodes>
    <resources>
      <primitive id="a" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints/>
    <rsc_defaults><meta_attributes id="rsc-options"><nvpair id="rsc-options-s" name="resource-stickiness" value="5"/></meta_attributes></rsc_defaults>
    <op_defaults/>
  </configuration>
  <status>
    <node_state id="1" uname="host1" crmd="online" crm-debug-origin="x" in_ccm="true" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-pingd" name="pingd" value="200"/>
          <nvpair id="status-1-master-a" name="master-a" value="10"/>
          <nvpair id="status-1-fail-count-a.monitor_10000" name="fail-count-a#monitor_10000" value="2"/>
          <nvpair id="status-1-last-failure-a.monitor_10000" name="last-failure-a#monitor_10000" value="1700000000"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
    <node_state id="2" uname="host2" crmd="online" crm-debug-origin="x" in_ccm="true" join="member" expected="member"/>
  </status>
</cib>
