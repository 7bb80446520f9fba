<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2">
        <instance_attributes id="set-4">
          <nvpair id="nv-5" name="site" value="a"/>
        </instance_attributes>
      </node>
      <node id="3" uname="node3">
        <instance_attributes id="set-8">
          <nvpair id="nv-9" name="site" value="a"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-32">
          <nvpair id="nv-36" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
      <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_colocation id="col-48" score="INFINITY" rsc="rsc3" with-rsc="clone2" node-attribute="site" with-rsc-role="Promoted"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="st-51" name="master-rsc2" value="100"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
