<cib validate-with="pacemaker-1.3" admin_epoch="0" epoch="1" num_updates="0" update-origin="a" update-client="b" update-user="c" execution-date="1">
  <configuration>
    <crm_config><cluster_property_set id="p"><rule id="p-r" score="1"><date_expression id="p-d" operation="lt" end="1"/></rule><nvpair id="p-1" name="x" value="1"/></cluster_property_set></crm_config>
    <nodes><node id="a" uname="a" score="1"><utilization id="nu"><nvpair id="nu-1" name="x" value="1"/></utilization></node><node id="b" uname="b" type="remote"/></nodes>
    <resources>
      <template id="t" class="ocf" provider="x" type="t"><meta_attributes id="tm"><nvpair id="tm-1" name="isolation" value="1"/></meta_attributes></template>
      <primitive id="r" template="t"><utilization id="ru"><nvpair id-ref="tm-1" name="x"/></utilization><operations><op id="o" name="start" interval="0" requires="unfencing" on-fail="restart-container"/></operations></primitive>
      <primitive id="s" class="nagios" type="t"/>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="r" role="Slave" score="1" node="a"/>
      <rsc_location id="l2"><resource_set id="ls"><resource_ref id="s"/></resource_set><rule id="lr" score="1"><expression id="le" attribute="x" operation="eq" value="1"/></rule></rsc_location>
      <rsc_ticket id="ti" rsc="r" rsc-role="Master" ticket="T" loss-policy="fence"/>
      <rsc_ticket id="tj" ticket="T"><resource_set id="ts" require-all="0"><resource_ref id="r"/></resource_set></rsc_ticket>
    </constraints>
    <fencing-topology><fencing-level id="f1" target="a" index="12" devices="x,y"/><fencing-level id="f2" target-pattern="a" index="1" devices="x"/></fencing-topology>
    <acls>
      <acl_user id="u"><role_ref id="ro"/></acl_user><acl_user id="v"><read id="v1" tag="nvpair" ref="r" attribute="x"/><deny id="v2" xpath="/cib"/></acl_user>
      <acl_role id="ro"><write id="w1" ref="r"/></acl_role>
    </acls>
    <tags><tag id="tag"><obj_ref id="r"/></tag></tags>
  </configuration>
</cib>
