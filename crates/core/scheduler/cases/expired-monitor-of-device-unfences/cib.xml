<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm">
        <meta_attributes id="set-5">
          <nvpair id="nv-6" name="failure-timeout" value="10min"/>
        </meta_attributes>
        <operations>
          <op id="op-7" name="monitor" interval="10s"/>
        </operations>
      </primitive>
      <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="set-11">
          <nvpair id="nv-12" name="requires" value="unfencing"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="st-23" name="#node-unfenced" value="1699991000"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="start" crm_feature_set="3.20.0" transition-key="44:14:0:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="0:0;44:14:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="41" rc-code="0" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
            <lrm_rsc_op id="fence1_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="45:15:0:0a0a0a0a-0000-4000-8000-000000000000" transition-magic="-1:193;45:15:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="-1" rc-code="193" op-status="-1" interval="10000" last-rc-change="1699900014" op-digest="4811cef7f7f94e3a35a70be7916cb2fd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
