<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="false" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
      <node id="3" uname="node3"/>
      <node id="4" uname="node4"/>
      <node id="5" uname="node5"/>
    </nodes>
    <resources>
      <clone id="clone6">
        <primitive id="rsc9" class="ocf" provider="pacemaker" type="Stateful">
          <meta_attributes id="set-54">
            <nvpair id="nv-56" name="priority" value="10"/>
          </meta_attributes>
        </primitive>
        <meta_attributes id="set-60">
          <nvpair id="nv-65" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
      <primitive id="fence11" class="stonith" type="fence_xvm"/>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="3">
        <instance_attributes id="status-3">
          <nvpair id="st-89" name="master-rsc9:4" value="10"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
  </status>
</cib>
