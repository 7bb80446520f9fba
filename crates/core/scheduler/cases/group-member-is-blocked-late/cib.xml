<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
        <meta_attributes id="set-18">
          <nvpair id="nv-19" name="target-role" value="Stopped"/>
        </meta_attributes>
      </clone>
      <group id="grp4">
        <primitive id="rsc5" class="ocf" provider="pacemaker" type="Dummy">
          <operations>
            <op id="op-38" name="monitor" interval="10s"/>
          </operations>
        </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_order id="ord-69" first="clone2" then="grp4" require-all="false"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="1699995000" crmd="1699995000" join="member" expected="member"/>
  </status>
</cib>
