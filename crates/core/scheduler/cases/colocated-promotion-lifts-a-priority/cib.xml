<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="fence2" class="stonith" type="fence_xvm"/>
      <clone id="clone4">
        <group id="grp4">
          <primitive id="rsc4" class="ocf" provider="pacemaker" type="Stateful">
            <meta_attributes id="set-15">
              <nvpair id="nv-16" name="priority" value="-1"/>
            </meta_attributes>
          </primitive>
        </group>
        <meta_attributes id="set-32">
          <nvpair id="nv-34" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="col-36" score="10" rsc="clone4" with-rsc="fence2" rsc-role="Promoted"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="1699999970" crmd="1699999970" join="member" expected="member"/>
  </status>
</cib>
