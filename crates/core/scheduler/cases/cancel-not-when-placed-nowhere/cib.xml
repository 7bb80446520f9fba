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
      <clone id="clone1">
        <primitive id="rsc1" class="ocf" provider="heartbeat" type="IPaddr2"/>
        <meta_attributes id="set-19">
          <nvpair id="nv-20" name="target-role" value="Stopped"/>
        </meta_attributes>
      </clone>
      <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_colocation id="col-29" score="INFINITY" rsc="rsc2" with-rsc="clone1"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="rsc2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc2_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="32:10:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="29" rc-code="0" op-status="0" interval="10000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
