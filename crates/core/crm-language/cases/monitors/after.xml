<configuration>
  <crm_config/>
  <nodes/>
  <resources>
    <primitive id="p1" class="ocf" provider="heartbeat" type="Dummy">
      <operations id="own">
        <op name="start" timeout="20" interval="0s" id="own-start-0s"/>
        <op name="monitor" interval="20s" id="p1-monitor-20s"/>
      </operations>
    </primitive>
    <primitive id="p2" class="ocf" provider="heartbeat" type="Dummy">
      <operations>
        <op name="monitor" interval="20s" timeout="30s" id="p2-monitor-20s"/>
      </operations>
    </primitive>
    <primitive id="p3" class="ocf" provider="pacemaker" type="Stateful">
      <operations>
        <op name="monitor" interval="10s" role="Promoted" id="p3-monitor-10s"/>
        <op name="monitor" role="Unpromoted" interval="21s" id="p3-monitor-21s"/>
      </operations>
    </primitive>
  </resources>
  <constraints/>
</configuration>
