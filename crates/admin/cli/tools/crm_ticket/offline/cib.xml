<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="3" admin_epoch="0">
  <configuration>
    <crm_config/>
    <nodes><node id="1" uname="host1"/></nodes>
    <resources>
      <primitive id="a" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="b" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_ticket id="a-with-ticketA" rsc="a" ticket="ticketA" loss-policy="stop"/>
      <rsc_ticket id="b-with-ticketB" rsc="b" ticket="ticketB" loss-policy="fence"/>
      <rsc_ticket id="b-with-ticketN" rsc="b" ticket="ticketN"/>
    </constraints>
  </configuration>
  <status>
    <tickets>
      <ticket_state id="ticketA" granted="true" last-granted="1700000000" owner="x"/>
      <ticket_state id="ticketB" granted="false" standby="true"/>
    </tickets>
  </status>
</cib>
