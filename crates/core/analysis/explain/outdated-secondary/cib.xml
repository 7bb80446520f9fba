<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="2" num_updates="22" admin_epoch="0" have-quorum="true">
  <configuration>
    <crm_config/>
    <nodes>
      <node uname="host1" id="host1">
        <instance_attributes id="host1-instance_attributes">
          <nvpair name="master-r0" value="10000" id="host1-instance_attributes-master-r0"/>
        </instance_attributes>
      </node>
      <node uname="host2" id="host2">
        <instance_attributes id="host2-instance_attributes">
          <nvpair name="master-r0" value="10000" id="host2-instance_attributes-master-r0"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="st" class="stonith" type="null">
        <instance_attributes id="st-instance_attributes">
          <nvpair name="hostlist" value="host1 host2" id="st-instance_attributes-hostlist"/>
        </instance_attributes>
      </primitive>
      <primitive id="vm1" class="ocf" provider="heartbeat" type="Xen">
        <instance_attributes id="vm1-instance_attributes">
          <nvpair name="xmfile" value="/etc/xen/vm1" id="vm1-instance_attributes-xmfile"/>
        </instance_attributes>
      </primitive>
      <clone id="disk">
        <meta_attributes id="disk-meta_attributes">
          <nvpair name="promotable" value="true" id="disk-meta_attributes-promotable"/>
          <nvpair name="notify" value="true" id="disk-meta_attributes-notify"/>
        </meta_attributes>
        <primitive id="r0" class="ocf" provider="linbit" type="drbd">
          <instance_attributes id="r0-instance_attributes">
            <nvpair name="drbd_resource" value="r0" id="r0-instance_attributes-drbd_resource"/>
          </instance_attributes>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="vm1-with-disk" score="INFINITY" rsc="vm1" with-rsc="disk" with-rsc-role="Promoted"/>
      <rsc_order id="disk-then-vm1" kind="Mandatory" first="disk" first-action="promote" then="vm1" then-action="start"/>
      <rsc_location id="drbd-fence-by-handler-r0-disk" rsc="disk">
        <rule role="Promoted" score="-INFINITY" id="drbd-fence-by-handler-r0-disk-rule">
          <expression operation="ne" attribute="#uname" value="host1" id="drbd-fence-by-handler-r0-disk-rule-expression"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status>
    <node_state id="host1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="host1">
        <lrm_resources>
          <lrm_resource id="st" class="stonith" type="null">
            <lrm_rsc_op id="st_last_0" operation_key="st_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="ad6fdf36769affd5cc3740b33bb7ab7f"/>
          </lrm_resource>
          <lrm_resource id="vm1" class="ocf" provider="heartbeat" type="Xen">
            <lrm_rsc_op id="vm1_last_0" operation_key="vm1_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="9a0780fd51a9e58cb380086a8ea6e3b1"/>
          </lrm_resource>
          <lrm_resource id="r0" class="ocf" provider="linbit" type="drbd">
            <lrm_rsc_op id="r0_last_0" operation_key="r0_promote_0" operation="promote" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="c0e018b73fdf522b6cdd355e125af15e"/>
            <lrm_rsc_op id="r0_post_notify_start_0" operation_key="r0_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="c0e018b73fdf522b6cdd355e125af15e"/>
            <lrm_rsc_op id="r0_pre_notify_promote_0" operation_key="r0_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="c0e018b73fdf522b6cdd355e125af15e"/>
            <lrm_rsc_op id="r0_post_notify_promote_0" operation_key="r0_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="6:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;6:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host1" call-id="6" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="c0e018b73fdf522b6cdd355e125af15e"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="host2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="host2">
        <lrm_resources>
          <lrm_resource id="st" class="stonith" type="null">
            <lrm_rsc_op id="st_last_0" operation_key="st_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="ad6fdf36769affd5cc3740b33bb7ab7f"/>
          </lrm_resource>
          <lrm_resource id="vm1" class="ocf" provider="heartbeat" type="Xen">
            <lrm_rsc_op id="vm1_last_0" operation_key="vm1_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="9a0780fd51a9e58cb380086a8ea6e3b1"/>
          </lrm_resource>
          <lrm_resource id="r0" class="ocf" provider="linbit" type="drbd">
            <lrm_rsc_op id="r0_last_0" operation_key="r0_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="c0e018b73fdf522b6cdd355e125af15e"/>
            <lrm_rsc_op id="r0_post_notify_start_0" operation_key="r0_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="c0e018b73fdf522b6cdd355e125af15e"/>
            <lrm_rsc_op id="r0_pre_notify_promote_0" operation_key="r0_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="c0e018b73fdf522b6cdd355e125af15e"/>
            <lrm_rsc_op id="r0_post_notify_promote_0" operation_key="r0_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="host2" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1798420289" exec-time="0" queue-time="0" op-digest="c0e018b73fdf522b6cdd355e125af15e"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
