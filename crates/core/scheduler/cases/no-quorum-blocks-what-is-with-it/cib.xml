<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="false" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
      <group id="grp4">
        <primitive id="rsc4" class="lsb" type="exim"/>
      </group>
    </resources>
    <constraints>
      <rsc_colocation id="col-34" score="INFINITY" rsc="grp4" with-rsc="rsc3"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc4" class="lsb" type="exim">
            <lrm_rsc_op id="rsc4_last_0" operation="start" crm_feature_set="3.20.0" transition-key="30:10:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="27" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
