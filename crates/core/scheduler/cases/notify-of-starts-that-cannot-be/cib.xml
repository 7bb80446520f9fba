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
      <clone id="clone1">
        <primitive id="rsc1" class="ocf" provider="pacemaker" type="Dummy"/>
        <meta_attributes id="set-7">
          <nvpair id="nv-10" name="clone-min" value="3"/>
        </meta_attributes>
      </clone>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-18">
          <nvpair id="nv-22" name="notify" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints>
      <rsc_order id="ord-25" first="clone1" then="clone2"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
