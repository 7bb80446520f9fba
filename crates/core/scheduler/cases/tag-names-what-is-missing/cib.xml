<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence7" class="stonith" type="fence_xvm"/>
    </resources>
    <constraints>
      <rsc_location id="loc-46" rsc="tag1" node="node1" score="-INFINITY"/>
    </constraints>
    <tags>
      <tag id="tag1">
        <obj_ref id="clone1"/>
        <obj_ref id="fence7"/>
      </tag>
    </tags>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence7" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence7_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="59:19:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="56" rc-code="0" op-status="0" interval="10000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
