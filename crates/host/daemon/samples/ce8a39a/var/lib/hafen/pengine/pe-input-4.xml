<cib execution-date="1798191520" crm_feature_set="3.20.0" validate-with="pacemaker-4.0" admin_epoch="0" epoch="7" num_updates="0" cib-last-written="Fri Dec 25 09:38:40 2026" update-origin="host1" update-client="crm_attribute" update-user="root" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="sample"/>
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="3.0.0-hafen"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-fencing-proof-minimum" name="fencing-proof-minimum" value="none"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1"/>
      <node id="2" uname="host2">
        <instance_attributes id="nodes-2">
          <nvpair id="nodes-2-rack" name="rack" value="7"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="st" class="stonith" type="null">
        <instance_attributes id="st-instance_attributes">
          <nvpair name="hostlist" value="host1,host2" id="st-instance_attributes-hostlist"/>
        </instance_attributes>
      </primitive>
      <primitive id="web" class="ocf" provider="heartbeat" type="Dummy">
        <instance_attributes id="web-instance_attributes">
          <nvpair name="fake" value="Grüße" id="web-instance_attributes-fake"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="30s" id="web-monitor-30s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="web-home" rsc="web" score="100" node="host2"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="host1" in_ccm="true" crmd="online" crm-debug-origin="hafen" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-.feature-set" name="#feature-set" value="3.20.0"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="st" class="stonith" type="null">
            <lrm_rsc_op id="st_last_0" operation_key="st_start_0" operation="start" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="1:1:0:a74d1547-56a9-446b-8fef-50593a4e3e31" transition-magic="0:0;1:1:0:a74d1547-56a9-446b-8fef-50593a4e3e31" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798191520" exec-time="0" queue-time="0" op-digest="befb4d1ef50523ca6465ead6608706ef"/>
          </lrm_resource>
          <lrm_resource id="web" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="web_last_0" operation_key="web_monitor_0" operation="monitor" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="3:3:7:a74d1547-56a9-446b-8fef-50593a4e3e31" transition-magic="0:7;3:3:7:a74d1547-56a9-446b-8fef-50593a4e3e31" exit-reason="" on_node="host1" call-id="3" rc-code="7" op-status="0" interval="0" last-rc-change="1798191520" exec-time="10" queue-time="0" op-digest="beeff621dfa5159be24bcf2f5ee1a3e8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="host2" in_ccm="true" crmd="online" crm-debug-origin="hafen" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="status-2-.feature-set" name="#feature-set" value="3.20.0"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="st" class="stonith" type="null">
            <lrm_rsc_op id="st_last_0" operation_key="st_monitor_0" operation="monitor" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="2:1:7:a74d1547-56a9-446b-8fef-50593a4e3e31" transition-magic="0:7;2:1:7:a74d1547-56a9-446b-8fef-50593a4e3e31" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798191520" exec-time="0" queue-time="0" op-digest="befb4d1ef50523ca6465ead6608706ef"/>
          </lrm_resource>
          <lrm_resource id="web" class="ocf" provider="heartbeat" type="Dummy">
            <lrm_rsc_op id="web_last_0" operation_key="web_monitor_0" operation="monitor" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="3:2:7:a74d1547-56a9-446b-8fef-50593a4e3e31" transition-magic="0:7;3:2:7:a74d1547-56a9-446b-8fef-50593a4e3e31" exit-reason="" on_node="host2" call-id="2" rc-code="7" op-status="0" interval="0" last-rc-change="1798191520" exec-time="17" queue-time="0" op-digest="beeff621dfa5159be24bcf2f5ee1a3e8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
