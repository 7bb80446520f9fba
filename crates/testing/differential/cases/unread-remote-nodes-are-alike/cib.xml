<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="remote1" class="ocf" provider="pacemaker" type="remote"/>
      <clone id="clone3">
        <group id="grp3">
          <primitive id="rsc6" class="ocf" provider="pacemaker" type="Dummy"/>
          <primitive id="rsc7" class="ocf" provider="pacemaker" type="Dummy"/>
        </group>
      </clone>
      <primitive id="remote2" class="ocf" provider="pacemaker" type="remote"/>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="3" uname="node3" in_ccm="1699995000" crmd="1699995000" join="member" expected="member"/>
  </status>
</cib>
