<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="12" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="o1" name="stonith-enabled" value="true"/>
        <nvpair id="o2" name="no-quorum-policy" value="freeze"/>
        <nvpair id="o3" name="stonith-watchdog-timeout" value="10"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1"><instance_attributes id="n1"><nvpair id="n1s" name="standby" value="off"/></instance_attributes></node>
      <node id="2" uname="host2"/>
      <node id="10" uname="host 3" type="member"/>
    </nodes>
    <resources>
      <primitive id="vm1" class="ocf" provider="heartbeat" type="Xen">
        <instance_attributes id="vm1-p"><nvpair id="vm1-x" name="xmfile" value="/etc/xen/vm1"/></instance_attributes>
        <meta_attributes id="vm1-m"><nvpair id="vm1-t" name="target-role" value="Started"/><nvpair id="vm1-a" name="allow-migrate" value="1"/></meta_attributes>
        <operations><op id="vm1-o" name="monitor" interval="10s" timeout="30"/><op id="vm1-s" name="start" interval="0" timeout="60"/></operations>
      </primitive>
      <group id="g1">
        <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><meta_attributes id="ip-m"><nvpair id="ip-t" name="target-role" value="Stopped"/></meta_attributes></primitive>
        <primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"/>
      </group>
      <clone id="c1"><meta_attributes id="c1-m"><nvpair id="c1-i" name="interleave" value="true"/></meta_attributes><group id="g2"><primitive id="dlm" class="ocf" provider="pacemaker" type="controld"/><primitive id="clvm" class="ocf" provider="lvm2" type="clvmd"/></group></clone>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="vm1" node="host1" score="50"/>
      <rsc_location id="l2" rsc="g1" score="-INFINITY" node="host2"/>
      <rsc_colocation id="co1" rsc="vm1" with-rsc="c1" score="INFINITY"/>
      <rsc_order id="or1" first="c1" then="vm1"/>
    </constraints>
  </configuration>
  <status/>
</cib>
