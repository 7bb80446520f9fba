<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" admin_epoch="0" epoch="9" num_updates="0">
  <configuration>
    <crm_config/>
    <nodes/>
    <resources>
      <primitive id="vm1" class="ocf" provider="hafen" type="qemu"/>
      <primitive id="vm1" class="ocf" provider="hafen" type="qemu"/>
    </resources>
    <constraints>
      <rsc_location id="lost" rsc="nothing" node="host1" score="INFINITY"/>
    </constraints>
  </configuration>
  <status/>
</cib>
