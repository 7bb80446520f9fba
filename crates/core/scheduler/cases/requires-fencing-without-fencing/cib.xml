<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
        <nvpair id="nv-3" name="shutdown-lock" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <clone id="clone3">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-23">
          <nvpair id="nv-24" name="requires" value="fencing"/>
          <nvpair id="nv-25" name="clone-max" value="3"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="false" crmd="offline" join="down" expected="down">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc3" class="ocf" provider="pacemaker" type="Stateful"/>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
