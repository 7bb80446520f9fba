<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="node5"/>
      <node id="3" uname="node4"/>
    </nodes>
    <resources>
      <clone id="clone5">
        <primitive id="rsc6" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="2" uname="node5" in_ccm="1699999970" crmd="1699999970" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc6" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc6_last_failure_0" operation="stop" crm_feature_set="3.20.0" transition-key="14:4:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="11" rc-code="1" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
