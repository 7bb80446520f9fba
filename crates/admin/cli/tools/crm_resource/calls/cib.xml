<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="41" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
    <nodes><node id="1" uname="n1"/></nodes>
    <resources>
      <primitive id="l" class="lsb" type="told"/>
      <primitive id="m" class="lsb" type="nosuch"/>
      <primitive id="s" class="systemd" type="nosuch"/>
      <clone id="c"><primitive id="lc" class="lsb" type="told"/></clone>
      <group id="g"><primitive id="lg" class="lsb" type="told"/></group>
    </resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
