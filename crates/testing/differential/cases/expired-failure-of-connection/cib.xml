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
      <bundle id="bundle3">
        <meta_attributes id="set-21">
          <nvpair id="nv-22" name="target-role" value="Stopped"/>
          <nvpair id="nv-23" name="failure-timeout" value="10min"/>
        </meta_attributes>
        <podman image="web"/>
        <network control-port="3121"/>
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
      </bundle>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="3" uname="node3" in_ccm="1699995000" crmd="1699995000" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="bundle3-0" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="bundle3-0_last_failure_0" operation="monitor" crm_feature_set="3.20.0" transition-key="33:11:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="30" rc-code="7" op-status="0" interval="30000" last-rc-change="1699996021" op-digest="354b9acaa7ea1113d708dc11a1d6bbfa"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
