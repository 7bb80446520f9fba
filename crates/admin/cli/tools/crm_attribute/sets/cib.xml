<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="3" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="night" score="9">
        <rule id="night-rule" boolean-op="and">
          <date_expression id="night-date" operation="gt" start="2001-01-01"/>
        </rule>
        <nvpair id="night-batch" name="batch-limit" value="1"/>
        <nvpair id="night-delay" name="cluster-delay" value="30s"/>
      </cluster_property_set>
      <cluster_property_set id="day">
        <nvpair id="day-batch" name="batch-limit" value="2"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1">
        <instance_attributes id="host1-night">
          <rule id="host1-rule" boolean-op="and">
            <date_expression id="host1-date" operation="gt" start="2001-01-01"/>
          </rule>
          <nvpair id="host1-night-rack" name="rack" value="1"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="a" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="a-night" score="9">
          <rule id="a-rule" boolean-op="and">
            <date_expression id="a-date" operation="gt" start="2001-01-01"/>
          </rule>
          <nvpair id="a-night-role" name="target-role" value="Stopped"/>
          <nvpair id="a-night-priority" name="priority" value="1"/>
        </meta_attributes>
        <meta_attributes id="a-day">
          <nvpair id="a-day-role" name="target-role" value="Started"/>
        </meta_attributes>
        <instance_attributes id="a-parameters">
          <rule id="a-parameters-rule" boolean-op="and">
            <date_expression id="a-parameters-date" operation="gt" start="2001-01-01"/>
          </rule>
          <nvpair id="a-parameters-fake" name="fake" value="x"/>
        </instance_attributes>
      </primitive>
      <primitive id="b" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="b-meta_attributes" score="9">
          <rule id="b-rule" boolean-op="and">
            <date_expression id="b-date" operation="gt" start="2001-01-01"/>
          </rule>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
