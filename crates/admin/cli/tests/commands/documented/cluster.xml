<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="110" num_updates="2" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-cluster-delay" name="cluster-delay" value="60s"/>
        <nvpair id="cib-bootstrap-options-batch-limit" name="batch-limit" value="50"/>
      </cluster_property_set>
      <cluster_property_set id="custom">
        <nvpair id="custom-batch-limit" name="batch-limit" value="100"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="sles-1"/>
      <node id="2" uname="sles-2"/>
      <node id="3" uname="sles-3"/>
      <node id="4" uname="pcmk-1"/>
      <node id="5" uname="pcmk-2"/>
      <node id="6" uname="node1"/>
      <node id="7" uname="c001n02"/>
      <node id="8" uname="myhost">
        <instance_attributes id="nodes-8">
          <nvpair id="nodes-8-location" name="location" value="office"/>
        </instance_attributes>
      </node>
      <node id="9" uname="altNode"/>
      <node id="10" uname="aNode"/>
      <node id="11" uname="bart.example.com"/>
      <node id="12" uname="fred.example.com"/>
    </nodes>
    <resources>
      <primitive id="Fencing" class="stonith" type="null">
        <instance_attributes id="Fencing-params">
          <nvpair id="Fencing-hostlist" name="hostlist" value="sles-1 sles-2 sles-3 pcmk-1 pcmk-2 node1 c001n02 myhost altNode aNode bart.example.com fred.example.com"/>
        </instance_attributes>
      </primitive>
      <primitive id="Email" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="WebSite" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="Website" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="Website-meta_attributes">
          <nvpair id="Website-is-managed" name="is-managed" value="true"/>
          <nvpair id="Website-target-role" name="target-role" value="Started"/>
        </meta_attributes>
      </primitive>
      <primitive id="my-test-rsc" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="myResource" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="myResource-meta_attributes">
          <nvpair id="myResource-is-managed" name="is-managed" value="true"/>
          <nvpair id="myResource-target-role" name="target-role" value="Started"/>
        </meta_attributes>
      </primitive>
      <primitive id="old" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="rsc_c001n01" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="memcached" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op id="memcached-monitor" name="monitor" interval="20s"/>
        </operations>
      </primitive>
      <primitive id="myrsc" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op id="myrsc-monitor" name="monitor" interval="10s"/>
        </operations>
      </primitive>
      <primitive id="Public-IP" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="Public-IP-params">
          <nvpair id="Public-IP-nic" name="nic" value="eth0"/>
          <nvpair id="Public-IP-ip" name="ip" value="192.0.2.1"/>
        </instance_attributes>
        <operations>
          <op id="public-ip-check" name="monitor" interval="60s"/>
        </operations>
      </primitive>
      <primitive id="ClusterIP" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="ClusterIP-params">
          <nvpair id="ClusterIP-nic" name="nic" value="eth0"/>
          <nvpair id="ClusterIP-ip" name="ip" value="192.0.2.1"/>
        </instance_attributes>
        <operations>
          <op id="ClusterIP-monitor" name="monitor" interval="60s"/>
        </operations>
      </primitive>
      <primitive id="child_DoFencing" class="stonith" type="external/vmware"/>
      <template id="vm-template" class="ocf" provider="heartbeat" type="Xen">
        <meta_attributes id="vm-template-meta_attributes">
          <nvpair id="vm-template-meta_attributes-allow-migrate" name="allow-migrate" value="true"/>
        </meta_attributes>
        <operations>
          <op id="vm-template-monitor" name="monitor" interval="15s"/>
        </operations>
      </template>
      <primitive id="vm2" template="vm-template">
        <instance_attributes id="vm2-params">
          <nvpair id="vm2-xmfile" name="xmfile" value="/etc/xen/vm2"/>
        </instance_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_ticket id="Email-needs-ticketA" rsc="Email" ticket="ticketA" loss-policy="stop"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="sles-1" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="2" uname="sles-2" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="3" uname="sles-3" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="4" uname="pcmk-1" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="5" uname="pcmk-2" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="6" uname="node1" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="7" uname="c001n02" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="8" uname="myhost" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="9" uname="altNode" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="10" uname="aNode" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="11" uname="bart.example.com" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <node_state id="12" uname="fred.example.com" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="do_state_transition"/>
    <tickets>
      <ticket_state id="ticketA" granted="true" last-granted="1700000000" standby="false"/>
    </tickets>
  </status>
</cib>
