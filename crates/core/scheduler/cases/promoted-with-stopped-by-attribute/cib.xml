<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="rsc4" class="ocf" provider="pacemaker" type="Dummy"/>
      <clone id="clone6">
        <primitive id="rsc7" class="ocf" provider="pacemaker" type="Stateful"/>
        <meta_attributes id="set-31">
          <nvpair id="nv-33" name="promotable" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="col-47" score="INFINITY" rsc="clone6" with-rsc="rsc4" node-attribute="site" rsc-role="Promoted"/>
      <rsc_ticket id="tick-49" rsc="rsc4" ticket="ticketA"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
