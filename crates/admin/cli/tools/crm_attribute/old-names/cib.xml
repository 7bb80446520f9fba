<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="lyon"/>
      <node id="2" uname="nantes"/>
    </nodes>
    <resources/>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="lyon"><transient_attributes id="1"><instance_attributes id="status-1"/></transient_attributes></node_state>
    <node_state id="2" uname="nantes"><transient_attributes id="2"><instance_attributes id="status-2"/></transient_attributes></node_state>
  </status>
</cib>
