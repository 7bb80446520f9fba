<cib have-quorum="true" crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="14" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="berlin"/>
      <node id="2" uname="hamburg"/>
    </nodes>
    <resources>
      
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="berlin" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="shop-ip-10.9.0.20" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="shop-ip-10.9.0.20_last_0" operation_key="shop-ip-10.9.0.20_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="berlin" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="8dc2e56a7b43ba1df921811b2739b138"/>
            <lrm_rsc_op id="shop-ip-10.9.0.20_monitor_60000" operation_key="shop-ip-10.9.0.20_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="berlin" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="0ee22131a80ca814d897eac0ef1fe73f"/>
          </lrm_resource>
          <lrm_resource id="shop-podman-0" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="shop-podman-0_last_0" operation_key="shop-podman-0_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="berlin" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="bfa881d2c9414c7d8074cdcc41d694e2"/>
            <lrm_rsc_op id="shop-podman-0_monitor_60000" operation_key="shop-podman-0_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="berlin" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="00bd4612c38d84ec061efce0f6c687f5"/>
          </lrm_resource>
          <lrm_resource id="shop-0" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="shop-0_last_0" operation_key="shop-0_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="berlin" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="d8cafecd3bb18b0abbc234bacf87497f"/>
            <lrm_rsc_op id="shop-0_monitor_30000" operation_key="shop-0_monitor_30000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="berlin" call-id="3" rc-code="0" op-status="0" interval="30000" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="8a7071e52559f8661ecc7e0fa810b9e4"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="hamburg" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="shop-ip-10.9.0.20" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="shop-ip-10.9.0.20_last_0" operation_key="shop-ip-10.9.0.20_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="hamburg" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="8dc2e56a7b43ba1df921811b2739b138"/>
          </lrm_resource>
          <lrm_resource id="shop-podman-0" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="shop-podman-0_last_0" operation_key="shop-podman-0_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="hamburg" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="bfa881d2c9414c7d8074cdcc41d694e2"/>
          </lrm_resource>
          <lrm_resource id="shop-0" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="shop-0_last_0" operation_key="shop-0_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="hamburg" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="d8cafecd3bb18b0abbc234bacf87497f"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="shop-0" uname="shop-0">
      <lrm id="shop-0">
        <lrm_resources>
          <lrm_resource id="till" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="till_last_0" operation_key="till_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.0" transition-key="1:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;1:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="shop-0" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="1797629323" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
