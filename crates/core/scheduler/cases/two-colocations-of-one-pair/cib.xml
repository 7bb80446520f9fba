<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="nv-2" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="rsc1" class="systemd" type="httpd"/>
      <clone id="clone2">
        <primitive id="rsc2" class="systemd" type="httpd"/>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="loc-18" rsc="clone2" node="node1" score="INFINITY"/>
      <rsc_location id="loc-20" rsc="clone2" node="node2" score="-500"/>
      <rsc_colocation id="col-25" score="200" rsc="clone2" with-rsc="rsc1"/>
      <rsc_colocation id="col-26" score="-500" rsc="clone2" with-rsc="rsc1"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
