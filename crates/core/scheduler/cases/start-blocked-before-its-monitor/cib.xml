<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-9">
          <nvpair id="nv-10" name="target-role" value="Stopped"/>
        </meta_attributes>
      </clone>
      <clone id="clone4">
        <primitive id="rsc4" class="ocf" provider="heartbeat" type="IPaddr2"/>
      </clone>
      <primitive id="rsc5" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op id="op-22" name="monitor" interval="10s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_order id="ord-44">
        <resource_set id="rset-45">
          <resource_ref id="clone2"/>
        </resource_set>
        <resource_set id="rset-46">
          <resource_ref id="clone4"/>
        </resource_set>
      </rsc_order>
      <rsc_colocation id="col-48" score="INFINITY" rsc="rsc5" with-rsc="clone4"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="1699999970" crmd="1699999970" join="member" expected="member"/>
  </status>
</cib>
