<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence2" class="stonith" type="fence_xvm"/>
      <clone id="clone3">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-32">
          <nvpair id="nv-34" name="clone-min" value="3"/>
        </meta_attributes>
      </clone>
      <primitive id="rsc4" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_order id="ord-50" first="clone3" then="tag1"/>
    </constraints>
    <tags>
      <tag id="tag1">
        <obj_ref id="rsc4"/>
      </tag>
    </tags>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="1699999970" crmd="1699999970" join="member" expected="member"/>
  </status>
</cib>
