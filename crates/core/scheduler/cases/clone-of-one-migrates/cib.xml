<cib validate-with="pacemaker-3.9" epoch="1" num_updates="1" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="o">
        <nvpair id="p-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="2" uname="n2"/>
    </nodes>
    <resources>
      <clone id="C">
        <meta_attributes id="cm">
          <nvpair id="cmx" name="clone-max" value="1"/>
        </meta_attributes>
        <primitive id="A" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="Am">
            <nvpair id="Amm" name="allow-migrate" value="true"/>
          </meta_attributes>
          <operations>
            <op id="o0" name="monitor" interval="10s"/>
          </operations>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="l" rsc="C" node="n1" score="-INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="A" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="A_last_0" operation="start" operation_key="A_start_0" interval="0" rc-code="0" op-status="0" call-id="1" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.20.0"/>
            <lrm_rsc_op id="A_monitor_10000" operation="monitor" operation_key="A_monitor_10000" interval="10000" rc-code="0" op-status="0" call-id="2" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" crm_feature_set="3.20.0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="A" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="A_last_0" operation="monitor" operation_key="A_monitor_0" interval="0" rc-code="7" op-status="0" call-id="1" transition-key="1:1:7:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:7;1:1:7:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.20.0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
