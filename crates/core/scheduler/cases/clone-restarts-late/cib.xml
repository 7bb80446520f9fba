<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
    </nodes>
    <resources>
      <clone id="clone2">
        <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
      <primitive id="rsc4" class="ocf" provider="pacemaker" type="Stateful">
        <instance_attributes id="set-36">
          <nvpair id="nv-37" name="fake" value="two"/>
          <nvpair id="nv-38" name="delay" value="3"/>
        </instance_attributes>
        <meta_attributes id="set-39">
          <nvpair id="nv-41" name="requires" value="fencing"/>
        </meta_attributes>
      </primitive>
      <primitive id="rsc5" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="set-46">
          <nvpair id="nv-47" name="requires" value="unfencing"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_order id="ord-68">
        <resource_set id="rset-69">
          <resource_ref id="clone2"/>
          <resource_ref id="rsc4"/>
        </resource_set>
      </rsc_order>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence1" class="stonith" type="fence_xvm">
            <lrm_rsc_op id="fence1_last_0" operation="start" crm_feature_set="3.20.0" transition-key="49:16:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="46" rc-code="0" op-status="0" interval="0"/>
          </lrm_resource>
          <lrm_resource id="rsc2" class="ocf" provider="pacemaker" type="Dummy">
            <lrm_rsc_op id="rsc2_last_0" operation="start" crm_feature_set="3.20.0" transition-key="41:13:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="38" rc-code="0" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="rsc4" class="ocf" provider="pacemaker" type="Stateful">
            <lrm_rsc_op id="rsc4_last_0" operation="start" crm_feature_set="3.20.0" transition-key="9:3:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="6" rc-code="0" op-status="0" interval="0" op-digest="b1e44f5b512a3c7cf4a3566cdd94ba2c"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
