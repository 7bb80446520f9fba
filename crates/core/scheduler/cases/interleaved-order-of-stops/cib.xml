<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="4" uname="node4"/>
    </nodes>
    <resources>
      <clone id="clone1">
        <primitive id="rsc1" class="ocf" provider="pacemaker" type="Dummy"/>
        <meta_attributes id="set-16">
          <nvpair id="nv-18" name="interleave" value="true"/>
        </meta_attributes>
      </clone>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="ord-31" first-action="stop" first="clone1" then="clone2"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="4" uname="node4" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="4">
        <lrm_resources>
          <lrm_resource id="rsc1" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc1_monitor_20000" operation="monitor" crm_feature_set="3.20.0" transition-key="30:10:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="27" rc-code="0" op-status="0" interval="20000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
