<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <clone id="clone1">
        <primitive id="rsc1" class="ocf" provider="pacemaker" type="Stateful"/>
      </clone>
      <primitive id="fence2" class="stonith" type="fence_xvm"/>
      <bundle id="bundle3">
        <meta_attributes id="set-13">
          <nvpair id="nv-14" name="interleave" value="true"/>
        </meta_attributes>
        <podman image="web"/>
        <network control-port="3121"/>
      </bundle>
    </resources>
    <constraints>
      <rsc_order id="ord-17" first="clone1" then="bundle3"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="3">
        <instance_attributes id="status-3">
          <nvpair id="st-22" name="fail-count-rsc1#start_0" value="INFINITY"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
  </status>
</cib>
