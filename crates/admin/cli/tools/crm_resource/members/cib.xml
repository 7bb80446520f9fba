<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config/>
    <nodes/>
    <resources>
      <clone id="plain"><group id="inside"><primitive id="p1" class="ocf" provider="pacemaker" type="Dummy"/><primitive id="p2" class="ocf" provider="pacemaker" type="Dummy"/></group></clone>
      <clone id="grouped"><group id="team"><meta_attributes id="team-meta"><nvpair id="team-role" name="target-role" value="Started"/></meta_attributes><primitive id="q1" class="ocf" provider="pacemaker" type="Dummy"/></group></clone>
      <group id="shop"><primitive id="ip" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="ip-meta"><nvpair id="ip-role" name="target-role" value="Started"/></meta_attributes></primitive><primitive id="web" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="web-meta"><nvpair id="web-role" name="target-role" value="Started"/></meta_attributes></primitive><primitive id="log" class="ocf" provider="pacemaker" type="Dummy"/></group>
      <clone id="stores"><meta_attributes id="stores-meta"><nvpair id="stores-role" name="target-role" value="Started"/><nvpair id="stores-managed" name="is-managed" value="true"/></meta_attributes><primitive id="disk" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="disk-meta"><nvpair id="disk-role" name="target-role" value="Started"/></meta_attributes></primitive></clone>
      <clone id="caches"><instance_attributes id="caches-params"><nvpair id="caches-state" name="state" value="/s"/></instance_attributes><primitive id="cache" class="ocf" provider="pacemaker" type="Dummy"/></clone>
    </resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
