<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="set-10">
          <nvpair id="nv-11" name="fake" value="two"/>
          <nvpair id="nv-12" name="delay" value="3"/>
        </instance_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="loc-33" rsc="rsc2" resource-discovery="exclusive">
        <rule id="rule-34" score="1">
          <expression id="expr-36" attribute="#uname" operation="lt"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status>
    <node_state id="3" uname="node3" in_ccm="1699995000" crmd="1699995000" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="rsc2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc2_last_0" operation="start" crm_feature_set="3.20.0" transition-key="16:5:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="13" rc-code="0" op-status="0" interval="0" op-digest="b1e44f5b512a3c7cf4a3566cdd94ba2c"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
