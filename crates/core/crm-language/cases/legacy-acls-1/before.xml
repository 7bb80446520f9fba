<cib crm_feature_set="3.0.5" validate-with="pacemaker-1.2" epoch="1" num_updates="0" admin_epoch="0">
  <configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>
