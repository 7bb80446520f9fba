<cib validate-with="pacemaker-4.0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config/>
    <nodes><node id="1" uname="a"/><node id="far" uname="far" type="remote"/></nodes>
    <resources>
      <primitive id="power" class="stonith" type="fence_x"/>
      <primitive id="far" class="ocf" provider="pacemaker" type="remote"/>
      <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints><rsc_location id="l" rsc="web" node="a" score="-INFINITY"/></constraints>
  </configuration>
  <status>
    <node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1"><lrm_resources>
        <lrm_resource id="power" class="stonith" type="fence_x">
          <lrm_rsc_op id="power_last_0" operation_key="power_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x"/>
        </lrm_resource>
        <lrm_resource id="far" class="ocf" provider="pacemaker" type="remote">
          <lrm_rsc_op id="far_last_0" operation_key="far_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x"/>
        </lrm_resource>
      </lrm_resources></lrm>
    </node_state>
    <node_state id="far" uname="far" remote_node="true" in_ccm="true" hafen_remote="true">
      <lrm id="far"><lrm_resources>
        <lrm_resource id="web" class="ocf" provider="pacemaker" type="Dummy">
          <lrm_rsc_op id="web_last_0" operation_key="web_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x"/>
        </lrm_resource>
      </lrm_resources></lrm>
    </node_state>
  </status>
</cib>
