<configuration>
  <crm_config/>
  <nodes>
    <node id="7" uname="n7"/>
    <node uname="n1" id="n1"/>
  </nodes>
  <resources>
    <primitive id="p1" class="ocf" provider="pacemaker" type="Dummy">
      <instance_attributes id="p1-p">
        <nvpair id="p1-f" name="fake" value="a &quot;b&quot;"/>
      </instance_attributes>
    </primitive>
  </resources>
  <constraints>
    <rsc_location id="l1" rsc="p1">
      <rule id="l1-r" score="5">
        <rule id="l1-s" boolean-op="or">
          <expression id="l1-e" attribute="#uname" operation="eq" value="n1"/>
          <expression id="l1-f" attribute="#uname" operation="eq" value="n2"/>
        </rule>
        <expression id="l1-g" attribute="x" operation="defined"/>
      </rule>
    </rsc_location>
  </constraints>
  <tags>
    <tag id="t1">
      <obj_ref id="p1"/>
    </tag>
  </tags>
</configuration>
