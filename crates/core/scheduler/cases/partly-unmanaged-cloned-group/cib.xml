<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <clone id="clone5">
        <group id="grp5">
          <primitive id="rsc6" class="ocf" provider="pacemaker" type="Stateful"/>
          <primitive id="rsc7" class="ocf" provider="pacemaker" type="Stateful">
            <meta_attributes id="set-53">
              <nvpair id="nv-54" name="maintenance" value="true"/>
            </meta_attributes>
          </primitive>
        </group>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc6" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc6_last_0" operation="start" crm_feature_set="3.20.0" transition-key="49:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="46" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc7" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc7_last_0" operation="start" crm_feature_set="3.20.0" transition-key="21:7:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="18" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
