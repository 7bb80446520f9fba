<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="3" num_updates="0" admin_epoch="0" have-quorum="true">
<configuration>
<crm_config/>
<nodes>
<node uname="a" id="a">
</node>
<node uname="b" id="b">
<instance_attributes id="nodes-b">
<nvpair id="nodes-b-standby" name="standby" value="on"/>
</instance_attributes>
</node>
</nodes>
<resources>
<primitive id="st" class="stonith" type="null">
<instance_attributes id="st-instance_attributes">
<nvpair name="hostlist" value="a b" id="st-instance_attributes-hostlist"/>
</instance_attributes>
</primitive>
<primitive id="vm1" class="ocf" provider="heartbeat" type="VirtualDomain">
<instance_attributes id="vm1-instance_attributes">
<nvpair name="config" value="/etc/libvirt/qemu/vm1.xml" id="vm1-instance_attributes-config"/>
<nvpair name="migration_transport" value="ssh" id="vm1-instance_attributes-migration_transport"/>
</instance_attributes>
<meta_attributes id="vm1-meta_attributes">
<nvpair name="allow-migrate" value="true" id="vm1-meta_attributes-allow-migrate"/>
</meta_attributes>
<operations>
<op name="monitor" interval="10" id="vm1-monitor-10"/>
</operations>
</primitive>
<clone id="disk-clone">
<meta_attributes id="disk-clone-meta_attributes">
<nvpair name="notify" value="true" id="disk-clone-meta_attributes-notify"/>
<nvpair name="promoted-max" value="2" id="disk-clone-meta_attributes-promoted-max"/>
<nvpair name="clone-max" value="2" id="disk-clone-meta_attributes-clone-max"/>
<nvpair name="interleave" value="true" id="disk-clone-meta_attributes-interleave"/>
<nvpair name="promotable" value="true" id="disk-clone-meta_attributes-promotable"/>
</meta_attributes>
<primitive id="disk" class="ocf" provider="linbit" type="drbd">
<instance_attributes id="disk-instance_attributes">
<nvpair name="drbd_resource" value="vm1" id="disk-instance_attributes-drbd_resource"/>
</instance_attributes>
<operations>
<op name="monitor" interval="10" role="Promoted" id="disk-monitor-10"/>
<op name="monitor" interval="20" role="Unpromoted" id="disk-monitor-20"/>
</operations>
</primitive>
</clone>
</resources>
<constraints>
<rsc_colocation id="vm1-with-disk" score="INFINITY" rsc="vm1" with-rsc="disk-clone" with-rsc-role="Promoted"/>
<rsc_order id="disk-then-vm1" kind="Mandatory" first="disk-clone" first-action="promote" then="vm1" then-action="start"/>
</constraints>
</configuration>
<status>
<node_state id="a" uname="a" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="a">
<lrm_resources>
<lrm_resource id="st" class="stonith" type="null">
<lrm_rsc_op id="st_last_0" operation_key="st_start_0" operation="start" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="ff232c8c142e3042189e965652fa254c"/>
</lrm_resource>
<lrm_resource id="vm1" class="ocf" provider="heartbeat" type="VirtualDomain">
<lrm_rsc_op id="vm1_last_0" operation_key="vm1_monitor_0" operation="monitor" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798303704" op-digest="2f8546e60775990a69962ba5c0bd84b3"/>
</lrm_resource>
<lrm_resource id="disk" class="ocf" provider="linbit" type="drbd">
<lrm_rsc_op id="disk_last_0" operation_key="disk_promote_0" operation="promote" crm_feature_set="3.20.0" transition-key="7:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="7" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="9f087d645c0d7a938555c5c7cc5c76ed"/>
<lrm_rsc_op id="disk_post_notify_start_0" operation_key="disk_notify_0" operation="notify" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="9f087d645c0d7a938555c5c7cc5c76ed"/>
<lrm_rsc_op id="disk_monitor_20000" operation_key="disk_monitor_20000" operation="monitor" crm_feature_set="3.20.0" transition-key="4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="4" rc-code="0" op-status="0" interval="20000" last-rc-change="1798303704" op-digest="8119d88e0fa8bac798da8c3ef9413610"/>
<lrm_rsc_op id="disk_cancel_20000" operation_key="disk_cancel_20000" operation="cancel" crm_feature_set="3.20.0" transition-key="5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="5" rc-code="0" op-status="0" interval="20000" last-rc-change="1798303704" op-digest="8119d88e0fa8bac798da8c3ef9413610"/>
<lrm_rsc_op id="disk_pre_notify_promote_0" operation_key="disk_notify_0" operation="notify" crm_feature_set="3.20.0" transition-key="6:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="6" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="9f087d645c0d7a938555c5c7cc5c76ed"/>
<lrm_rsc_op id="disk_post_notify_promote_0" operation_key="disk_notify_0" operation="notify" crm_feature_set="3.20.0" transition-key="8:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="8" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="9f087d645c0d7a938555c5c7cc5c76ed"/>
<lrm_rsc_op id="disk_monitor_10000" operation_key="disk_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="9:-1:8:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="a" call-id="9" rc-code="8" op-status="0" interval="10000" last-rc-change="1798303704" op-digest="8119d88e0fa8bac798da8c3ef9413610"/>
</lrm_resource>
</lrm_resources>
</lrm>
<transient_attributes id="a">
<instance_attributes id="status-a">
<nvpair id="status-a-master-disk" name="master-disk" value="10000"/>
</instance_attributes>
</transient_attributes>
</node_state>
<node_state id="b" uname="b" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="b">
<lrm_resources>
<lrm_resource id="st" class="stonith" type="null">
<lrm_rsc_op id="st_last_0" operation_key="st_monitor_0" operation="monitor" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798303704" op-digest="ff232c8c142e3042189e965652fa254c"/>
</lrm_resource>
<lrm_resource id="vm1" class="ocf" provider="heartbeat" type="VirtualDomain">
<lrm_rsc_op id="vm1_last_0" operation_key="vm1_start_0" operation="start" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="2f8546e60775990a69962ba5c0bd84b3"/>
<lrm_rsc_op id="vm1_monitor_10000" operation_key="vm1_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1798303704" op-digest="f9c8faca9ca1a52988ec2a75fa14d6ec"/>
</lrm_resource>
<lrm_resource id="disk" class="ocf" provider="linbit" type="drbd">
<lrm_rsc_op id="disk_last_0" operation_key="disk_promote_0" operation="promote" crm_feature_set="3.20.0" transition-key="7:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="7" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="9f087d645c0d7a938555c5c7cc5c76ed"/>
<lrm_rsc_op id="disk_post_notify_start_0" operation_key="disk_notify_0" operation="notify" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="9f087d645c0d7a938555c5c7cc5c76ed"/>
<lrm_rsc_op id="disk_monitor_20000" operation_key="disk_monitor_20000" operation="monitor" crm_feature_set="3.20.0" transition-key="4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="4" rc-code="0" op-status="0" interval="20000" last-rc-change="1798303704" op-digest="8119d88e0fa8bac798da8c3ef9413610"/>
<lrm_rsc_op id="disk_cancel_20000" operation_key="disk_cancel_20000" operation="cancel" crm_feature_set="3.20.0" transition-key="5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="5" rc-code="0" op-status="0" interval="20000" last-rc-change="1798303704" op-digest="8119d88e0fa8bac798da8c3ef9413610"/>
<lrm_rsc_op id="disk_pre_notify_promote_0" operation_key="disk_notify_0" operation="notify" crm_feature_set="3.20.0" transition-key="6:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="6" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="9f087d645c0d7a938555c5c7cc5c76ed"/>
<lrm_rsc_op id="disk_post_notify_promote_0" operation_key="disk_notify_0" operation="notify" crm_feature_set="3.20.0" transition-key="8:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="8" rc-code="0" op-status="0" interval="0" last-rc-change="1798303704" op-digest="9f087d645c0d7a938555c5c7cc5c76ed"/>
<lrm_rsc_op id="disk_monitor_10000" operation_key="disk_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="9:-1:8:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" on_node="b" call-id="9" rc-code="8" op-status="0" interval="10000" last-rc-change="1798303704" op-digest="8119d88e0fa8bac798da8c3ef9413610"/>
</lrm_resource>
</lrm_resources>
</lrm>
<transient_attributes id="b">
<instance_attributes id="status-b">
<nvpair id="status-b-master-disk" name="master-disk" value="10000"/>
</instance_attributes>
</transient_attributes>
</node_state>
</status>
</cib>
