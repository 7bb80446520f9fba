<cib have-quorum="true" dc-uuid="1" crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" cib-last-written="Tue Nov 14 22:13:20 2023">
  <configuration>
    <crm_config>
      <cluster_property_set id="opts">
        <nvpair id="opts-fencing" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="lyon"/>
      <node id="2" uname="nantes"/>
    </nodes>
    <resources>
      <primitive id="afar" class="ocf" provider="pacemaker" type="remote"/>
      <primitive id="lost" class="ocf" provider="pacemaker" type="remote"/>
      <primitive id="machine" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="machine-meta">
          <nvpair id="machine-node" name="remote-node" value="inner"/>
        </meta_attributes>
      </primitive>
      <primitive id="mail" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="news" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="wiki" class="ocf" provider="pacemaker" type="Dummy"/>
      <bundle id="shop">
        <podman image="registry.example/shop:1" replicas="3"/>
        <network control-port="3122"/>
        <primitive id="till" class="ocf" provider="pacemaker" type="Dummy"/>
      </bundle>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="lyon" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="afar" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="afar_last_0" operation_key="afar_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
          <lrm_resource id="lost" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="lost_last_0" operation_key="lost_start_0" operation="start" call-id="2" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
            <lrm_rsc_op id="lost_last_failure_0" operation_key="lost_monitor_30000" operation="monitor" call-id="3" rc-code="1" op-status="0" interval="30000" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
          <lrm_resource id="shop-podman-0" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="shop-podman-0_last_0" operation_key="shop-podman-0_start_0" operation="start" call-id="4" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
          <lrm_resource id="shop-0" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="shop-0_last_0" operation_key="shop-0_start_0" operation="start" call-id="5" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
          <lrm_resource id="shop-1" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="shop-1_last_0" operation_key="shop-1_start_0" operation="start" call-id="6" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="nantes" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="machine" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="machine_last_0" operation_key="machine_start_0" operation="start" call-id="7" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
          <lrm_resource id="inner" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="inner_last_0" operation_key="inner_start_0" operation="start" call-id="8" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="afar" uname="afar" remote_node="true">
      <lrm id="afar">
        <lrm_resources>
          <lrm_resource id="mail" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="mail_last_0" operation_key="mail_start_0" operation="start" call-id="9" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0" on_node="lyon"/>
            <lrm_rsc_op id="mail_monitor_10000" operation_key="mail_monitor_10000" operation="monitor" call-id="10" rc-code="0" op-status="0" interval="10000" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0" on_node="nantes"/>
          </lrm_resource>
          <lrm_resource id="shop-podman-1" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="shop-podman-1_last_0" operation_key="shop-podman-1_start_0" operation="start" call-id="11" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="lost" uname="lost" remote_node="true">
      <lrm id="lost">
        <lrm_resources>
          <lrm_resource id="wiki" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="wiki_last_0" operation_key="wiki_start_0" operation="start" call-id="12" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="inner" uname="inner" remote_node="true">
      <lrm id="inner">
        <lrm_resources>
          <lrm_resource id="news" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="news_last_0" operation_key="news_start_0" operation="start" call-id="13" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="shop-0" uname="shop-0" remote_node="true">
      <lrm id="shop-0">
        <lrm_resources>
          <lrm_resource id="till" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="till_last_0" operation_key="till_start_0" operation="start" call-id="14" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="shop-1" uname="shop-1" remote_node="true">
      <lrm id="shop-1">
        <lrm_resources>
          <lrm_resource id="till" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="till_last_0" operation_key="till_start_0" operation="start" call-id="15" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" last-rc-change="1700000000" exec-time="0" queue-time="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
