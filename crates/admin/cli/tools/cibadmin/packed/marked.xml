<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config/>
    <nodes><node id="1" uname="lyon" description="Rhône é"/></nodes>
    <resources/>
    <constraints/>
  </configuration>
  <status/>
</cib>
