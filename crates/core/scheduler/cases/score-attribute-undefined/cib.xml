<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="fence2" class="stonith" type="fence_xvm"/>
    </resources>
    <constraints>
      <rsc_location id="loc-18" rsc="fence2">
        <rule id="rule-19" score-attribute="rack">
          <expression id="expr-21" attribute="#kind" operation="gte" value="cluster"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
