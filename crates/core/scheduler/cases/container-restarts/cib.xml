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
      <primitive id="K" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="Km"/>
        <operations>
          <op id="Ko0" name="monitor" interval="10s"/>
        </operations>
      </primitive>
      <group id="G">
        <meta_attributes id="Gm">
          <nvpair id="Gm0" name="container" value="K"/>
        </meta_attributes>
        <primitive id="A" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="Am"/>
          <operations>
            <op id="Ao0" name="monitor" interval="10s"/>
          </operations>
        </primitive>
        <primitive id="B" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="Bm"/>
          <operations>
            <op id="Bo0" name="monitor" interval="10s"/>
          </operations>
        </primitive>
      </group>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="K" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="K_last_0" operation="start" operation_key="K_start_0" interval="0" rc-code="0" op-status="0" call-id="1" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.20.0"/>
            <lrm_rsc_op id="K_monitor_10000" operation="monitor" operation_key="K_monitor_10000" interval="10000" rc-code="0" op-status="0" call-id="2" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" crm_feature_set="3.20.0"/>
          </lrm_resource>
          <lrm_resource id="A" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="A_last_0" operation="start" operation_key="A_start_0" interval="0" rc-code="0" op-status="0" call-id="1" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.20.0"/>
            <lrm_rsc_op id="A_last_failure_0" operation="monitor" operation_key="A_monitor_10000" interval="10000" rc-code="1" op-status="0" call-id="5" transition-key="1:1:1:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:1;1:1:1:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.20.0"/>
          </lrm_resource>
          <lrm_resource id="B" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="B_last_0" operation="start" operation_key="B_start_0" interval="0" rc-code="0" op-status="0" call-id="1" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.20.0"/>
            <lrm_rsc_op id="B_monitor_10000" operation="monitor" operation_key="B_monitor_10000" interval="10000" rc-code="0" op-status="0" call-id="2" transition-key="1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" transition-magic="0:0;1:1:0:aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa" op-digest="4811cef7f7f94e3a35a70be7916cb2fd" crm_feature_set="3.20.0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources/>
      </lrm>
    </node_state>
  </status>
</cib>
