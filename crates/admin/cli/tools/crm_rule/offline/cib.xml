<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config/>
    <nodes/>
    <resources>
      <primitive id="a" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="a"><rule id="past" score="1"><date_expression id="past-e" operation="lt" end="2010-01-01"/></rule></rsc_location>
      <rsc_location id="l2" rsc="a"><rule id="future" score="1"><date_expression id="future-e" operation="gt" start="2050-01-01"/></rule></rsc_location>
      <rsc_location id="l3" rsc="a"><rule id="range" score="1"><date_expression id="range-e" operation="in_range" start="2010-01-01" end="2050-01-01"/></rule></rsc_location>
      <rsc_location id="l4" rsc="a"><rule id="spec" score="1"><date_expression id="spec-e" operation="date_spec"><date_spec id="spec-s" years="2019"/></date_expression></rule></rsc_location>
      <rsc_location id="l5" rsc="a"><rule id="spec2" score="1"><date_expression id="spec2-e" operation="date_spec"><date_spec id="spec2-s" hours="9-16" weekdays="1-5"/></date_expression></rule></rsc_location>
      <rsc_location id="l6" rsc="a"><rule id="attr" score="1"><expression id="attr-e" attribute="x" operation="eq" value="1"/></rule></rsc_location>
      <rsc_location id="l7" rsc="a"><rule id="two" score="1"><date_expression id="two-e" operation="lt" end="2010-01-01"/><date_expression id="two-f" operation="gt" start="2010-01-01"/></rule></rsc_location>
      <rsc_location id="l8" rsc="a"><rule id="nest" score="1"><rule id="nest-in" score="2"><date_expression id="nest-e" operation="lt" end="2010-01-01"/></rule></rule></rsc_location>
      <rsc_location id="l9" rsc="a"><rule id="dur" score="1"><date_expression id="dur-e" operation="in_range" start="2010-01-01"><duration id="dur-d" years="1"/></date_expression></rule></rsc_location>
    <rsc_location id="m1" rsc="a"><rule id="ym" score="1"><date_expression id="ym-e" operation="date_spec"><date_spec id="ym-s" years="2019-2021" months="5"/></date_expression></rule></rsc_location><rsc_location id="m2" rsc="a"><rule id="nostart" score="1"><date_expression id="ns-e" operation="in_range" end="2050-01-01"/></rule></rsc_location><rsc_location id="m3" rsc="a"><rule id="bad" score="1"><date_expression id="bad-e" operation="gt" start="zzz"/></rule></rsc_location></constraints>
  </configuration>
  <status/>
</cib>
