<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <clone id="clone2">
        <group id="grp2">
          <primitive id="rsc3" class="ocf" provider="pacemaker" type="Stateful"/>
          <primitive id="rsc4" class="ocf" provider="pacemaker" type="Stateful"/>
        </group>
        <meta_attributes id="set-23">
          <nvpair id="nv-27" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="loc-28" rsc="clone2" role="Promoted" node="node2" score="INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="st-40" name="master-rsc3" value="-INFINITY"/>
          <nvpair id="st-41" name="master-rsc4" value="5"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
  </status>
</cib>
