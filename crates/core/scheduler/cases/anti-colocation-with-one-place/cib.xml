<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <template id="tmpl" class="ocf" type="Dummy">
        <meta_attributes id="set-11">
          <nvpair id="nv-12" name="resource-stickiness" value="INFINITY"/>
        </meta_attributes>
      </template>
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      <primitive id="rsc6" template="tmpl"/>
    </resources>
    <constraints>
      <rsc_location id="loc-55" rsc="rsc6" node="node2" score="-1"/>
      <rsc_colocation id="col-59" score="-500" rsc="rsc6" with-rsc="fence1"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="rsc6" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc6_last_0" operation="start" crm_feature_set="3.20.0" transition-key="50:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="47" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="1699995000" crmd="1699995000" join="member" expected="member"/>
  </status>
</cib>
