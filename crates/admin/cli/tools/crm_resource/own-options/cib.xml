<cib have-quorum="true" crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="opts">
        <nvpair id="opts-fencing" name="stonith-enabled" value="false"/>
        <nvpair id="opts-stop" name="stop-all-resources" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="lyon"/>
    </nodes>
    <resources>
      <group id="post">
        <primitive id="spool" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="spool-meta">
            <nvpair id="spool-role" name="target-role" value="Stopped"/>
          </meta_attributes>
        </primitive>
        <primitive id="mail" class="ocf" provider="pacemaker" type="Dummy"/>
        <primitive id="filter" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="filter-meta">
            <nvpair id="filter-role" name="target-role" value="Stopped"/>
            <nvpair id="filter-managed" name="is-managed" value="false"/>
          </meta_attributes>
        </primitive>
      </group>
      <clone id="clocks">
        <primitive id="clock" class="ocf" provider="pacemaker" type="Dummy">
          <meta_attributes id="clock-meta">
            <nvpair id="clock-role" name="target-role" value="Stopped"/>
          </meta_attributes>
        </primitive>
      </clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="lyon" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
