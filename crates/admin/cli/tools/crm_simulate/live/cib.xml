<cib have-quorum="true" crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="opts">
        <nvpair id="opts-fencing" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="lyon"/>
      <node id="2" uname="nantes"/>
    </nodes>
    <resources>
      <primitive id="mail" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="afar" class="ocf" provider="pacemaker" type="remote"/>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="lyon" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="2" uname="nantes" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
