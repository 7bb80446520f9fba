<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <primitive id="rsc6" class="ocf" provider="heartbeat" type="VirtualDomain">
        <meta_attributes id="set-40">
          <nvpair id="nv-41" name="remote-node" value="guest1"/>
        </meta_attributes>
      </primitive>
      <group id="grp3">
        <primitive id="rsc3" class="ocf" provider="pacemaker" type="Dummy"/>
      </group>
    </resources>
    <constraints>
      <rsc_location id="loc-52" rsc="grp3">
        <rule id="rule-53" score="-INFINITY">
          <expression id="expr-54" attribute="#id" operation="gte" value="2"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
