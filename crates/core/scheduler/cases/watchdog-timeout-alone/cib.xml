<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-3" name="stonith-watchdog-timeout" value="-1"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="4" uname="node4"/>
    </nodes>
    <resources>
      <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="4" uname="node4" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
