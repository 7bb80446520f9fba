<cib validate-with="pacemaker-1.0" admin_epoch="0" epoch="1" num_updates="0" crm_feature_set="3.0" have-quorum="1" dc-uuid="a" no-quorum-panic="false" remote-tls-port="1">
  <configuration>
    <crm_config><cluster_property_set id="p" score="1"><nvpair id="p-1" name="default-resource-stickiness"/></cluster_property_set></crm_config>
    <rsc_defaults><meta_attributes id="rd"><nvpair id="rd-1" name="x" value="1"/></meta_attributes></rsc_defaults>
    <op_defaults><meta_attributes id="od"><nvpair id="od-1" name="timeout" value="1"/></meta_attributes></op_defaults>
    <nodes><node id="a" uname="a" type="normal" description="d"><instance_attributes id="na"><nvpair id="na-1" name="x" value="1"/></instance_attributes></node><node id="b" uname="b" type="ping"/></nodes>
    <resources>
      <master id="m"><meta_attributes id="mm"/><group id="g"><primitive id="r" class="ocf" provider="x" type="t"><operations id="ops"><op id="o" name="monitor" interval="1" requires="quorum" on-fail="standby" role="Master" start-delay="1"><instance_attributes id="oi"><nvpair id="oi-1" name="timeout" value="1"/></instance_attributes></op></operations></primitive></group></master>
      <clone id="c"><primitive id="s" class="upstart" type="t"><instance_attributes id="si"><rule id="si-r" score="1"><expression id="si-e" attribute="x" operation="eq" value="1" type="number"/></rule><nvpair id="si-1" name="a" value="b"/></instance_attributes></primitive></clone>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="m" score="1" node="a"><lifetime><rule id="lt" score="1"><date_expression id="lt-d" operation="in_range" start="2020"><duration id="du" years="1" moon="1"/></date_expression></rule></lifetime></rsc_location>
      <rsc_location id="l2" rsc="c"><rule id="l2-a" score="1" boolean-op="or"><expression id="l2-e" attribute="x" operation="defined"/><rule id="l2-n" score="1"><date_expression id="l2-d" operation="date_spec"><date_spec id="ds" hours="1" moon="2"/></date_expression></rule></rule><rule id="l2-b" score-attribute="x"><date_expression id="l2-f" operation="in_range" end="2020"/></rule></rsc_location>
      <rsc_colocation id="co" score-attribute="x" rsc="m" with-rsc="c" rsc-role="Master" node-attribute="x"><lifetime><rule id="lu" score="1"><date_expression id="lu-d" operation="gt" start="2020"/></rule></lifetime></rsc_colocation>
      <rsc_order id="or" kind="Optional" symmetrical="1"><resource_set id="rs" sequential="1" action="start" role="Slave" score="1"><resource_ref id="m"/></resource_set><resource_set id-ref="rs"/></rsc_order>
      <rsc_order id="os" score="1" first="m" then="c" first-action="promote"/>
    </constraints>
  </configuration>
  <status/>
</cib>
