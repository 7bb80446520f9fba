<cib validate-with="pacemaker-3.9" epoch="1" num_updates="1" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="o">
        <nvpair id="p-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="2" uname="n2"/>
    </nodes>
    <resources>
      <clone id="C">
        <meta_attributes id="cm">
          <nvpair id="cmn" name="promotable" value="true"/>
          <nvpair id="cmx" name="notify" value="true"/>
        </meta_attributes>
        <group id="G">
          <primitive id="A" class="ocf" provider="pacemaker" type="Stateful">
            <operations>
              <op id="o0" name="monitor" interval="10s" role="Promoted"/>
              <op id="o1" name="monitor" interval="11s" role="Unpromoted"/>
            </operations>
          </primitive>
          <primitive id="B" class="ocf" provider="pacemaker" type="Stateful"/>
        </group>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="t1">
          <nvpair id="t1-master-A" name="master-A" value="10"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources/>
      </lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="t2">
          <nvpair id="t2-master-A" name="master-A" value="5"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources/>
      </lrm>
    </node_state>
  </status>
</cib>
