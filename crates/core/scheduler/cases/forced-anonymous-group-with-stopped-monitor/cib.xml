<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <clone id="clone4">
        <group id="grp4">
          <primitive id="rsc5" class="lsb" type="exim"/>
          <primitive id="rsc6" class="ocf" provider="pacemaker" type="Dummy">
            <operations>
              <op id="op-27" name="monitor" interval="120s" role="Stopped"/>
            </operations>
          </primitive>
        </group>
        <meta_attributes id="set-29">
          <nvpair id="nv-32" name="globally-unique" value="true"/>
        </meta_attributes>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="2" uname="node2" in_ccm="1699999970" crmd="1699999970" join="member" expected="member"/>
  </status>
</cib>
