<?xml version="1.0"?>
<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="3" admin_epoch="1" cib-last-written="Tue Nov 24 10:00:00 2026" update-origin="host1" update-client="cibadmin" update-user="root" have-quorum="1" dc-uuid="1">
  <!-- a comment & more -->
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
        <nvpair id="cib-bootstrap-options-no-quorum-policy" name="no-quorum-policy" value="freeze"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1">
        <instance_attributes id="nodes-1">
          <nvpair id="nodes-1-rack" name="rack" value="&lt;7&gt; &amp; &quot;8&quot;"/>
        </instance_attributes>
      </node>
      <node id="2" uname="host2"/>
    </nodes>
    <resources>
      <primitive id="a" class="ocf" provider="pacemaker" type="Dummy">
        <!-- inside -->
        <meta_attributes id="a-meta">
          <nvpair id="a-meta-target-role" name="target-role" value="Started"/>
          <nvpair id="a-meta-is-managed" name="is-managed" value="true"/>
        </meta_attributes>
        <operations>
          <op id="a-monitor" name="monitor" interval="10s" timeout="20s"/>
        </operations>
      </primitive>
      <clone id="c">
        <primitive id="b" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="b-meta">
            <nvpair id="b-meta-target-role" name="target-role" value="Stopped"/>
          </meta_attributes>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="loc-a" rsc="a" node="host1" score="100"/>
      <rsc_colocation id="col" rsc="a" with-rsc="c" score="INFINITY"/>
    </constraints>
    <tags>
      <tag id="t"><obj_ref id="a"/></tag>
    </tags>
  </configuration>
  <status>
    <node_state id="1" uname="host1" in_ccm="1700000000" crmd="1700000000" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-pingd" name="pingd" value="100"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
  </status>
</cib>
