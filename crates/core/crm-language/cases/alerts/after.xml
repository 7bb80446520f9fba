<configuration>
  <crm_config/>
  <nodes/>
  <resources/>
  <constraints/>
  <alerts>
    <alert id="al1" path="/bin/a">
      <instance_attributes id="al1-instance_attributes">
        <nvpair name="a" value="b" id="al1-instance_attributes-a"/>
      </instance_attributes>
      <meta_attributes id="al1-meta_attributes">
        <nvpair name="timeout" value="3s" id="al1-meta_attributes-timeout"/>
      </meta_attributes>
      <select>
        <select_fencing/>
        <select_nodes/>
        <select_attributes>
          <attribute name="foo" id="al1-0"/>
          <attribute name="bar" id="al1-1"/>
        </select_attributes>
        <select_resources/>
      </select>
      <recipient id="al1-recipient-1" value="/x">
        <instance_attributes id="al1-recipient-1-instance_attributes">
          <nvpair name="a" value="c" id="al1-recipient-1-instance_attributes-a"/>
        </instance_attributes>
        <meta_attributes id="al1-recipient-1-meta_attributes">
          <nvpair name="timeout" value="4s" id="al1-recipient-1-meta_attributes-timeout"/>
        </meta_attributes>
      </recipient>
      <recipient id="al1-recipient-2" value="/y">
        <meta_attributes id="al1-recipient-2-meta_attributes">
          <nvpair name="timeout" value="5" id="al1-recipient-2-meta_attributes-timeout"/>
        </meta_attributes>
      </recipient>
    </alert>
    <alert id="al2" path="/bin/b">
      <recipient id="al2-recipient-1" value="/x"/>
      <recipient id="al2-recipient-2" value="/z"/>
    </alert>
    <alert id="al3" path="/bin/c d" description="hey"/>
    <alert id="q3" path="/bin/a">
      <meta_attributes id="q3-meta_attributes">
        <nvpair name="timeout" value="3s" id="q3-meta_attributes-timeout"/>
      </meta_attributes>
      <meta_attributes id="q3-meta_attributes-0">
        <rule score="INFINITY" id="q3-meta_attributes-0-rule">
          <date_expression operation="gt" start="2020-01-01" id="q3-meta_attributes-0-rule-expression"/>
        </rule>
        <nvpair name="timeout" value="4" id="q3-meta_attributes-0-timeout"/>
      </meta_attributes>
    </alert>
  </alerts>
</configuration>
