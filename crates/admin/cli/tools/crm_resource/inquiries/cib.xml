<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="7" num_updates="41" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="o">
        <nvpair id="o1" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="na1">
          <nvpair id="na1a" name="rack" value="x"/>
        </instance_attributes>
      </node>
      <node id="2" uname="n2"/>
      <node id="3" uname="n3"/>
    </nodes>
    <resources>
      <template id="tpl" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="ti">
          <nvpair id="ti1" name="fake" value="q&amp;r"/>
        </instance_attributes>
        <operations>
          <op id="tm" name="monitor" interval="10s"/>
          <op id="ts" name="start" interval="0" timeout="40s"/>
        </operations>
      </template>
      <primitive id="a" template="tpl">
        <meta_attributes id="am"/>
        <operations>
          <op id="am1" name="monitor" interval="20s"/>
        </operations>
      </primitive>
      <primitive id="b" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="d" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="di">
          <nvpair id="di1" name="passwd" value="secret"/>
        </instance_attributes>
      </primitive>
      <primitive id="e" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="em">
          <nvpair id="em1" name="target-role" value="Stopped"/>
        </meta_attributes>
      </primitive>
      <primitive id="f" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="u" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="um">
          <nvpair id="um1" name="is-managed" value="false"/>
        </meta_attributes>
      </primitive>
      <group id="g">
        <primitive id="g1" class="ocf" provider="pacemaker" type="Dummy"/>
        <primitive id="g2" class="ocf" provider="pacemaker" type="Dummy"/>
      </group>
      <group id="gs">
        <meta_attributes id="gsm">
          <nvpair id="gsm1" name="target-role" value="Stopped"/>
        </meta_attributes>
        <primitive id="gs1" class="ocf" provider="pacemaker" type="Dummy"/>
      </group>
      <clone id="c">
        <primitive id="c1" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
      <clone id="p">
        <meta_attributes id="pm">
          <nvpair id="pm1" name="promotable" value="true"/>
          <nvpair id="pm2" name="target-role" value="Unpromoted"/>
        </meta_attributes>
        <primitive id="p1" class="ocf" provider="pacemaker" type="Stateful"/>
      </clone>
      <clone id="un">
        <meta_attributes id="unm">
          <nvpair id="unm1" name="globally-unique" value="true"/>
        </meta_attributes>
        <primitive id="un1" class="ocf" provider="pacemaker" type="Dummy"/>
      </clone>
      <clone id="cg">
        <group id="cgg">
          <primitive id="cg1" class="ocf" provider="pacemaker" type="Dummy"/>
          <primitive id="cg2" class="ocf" provider="pacemaker" type="Dummy"/>
        </group>
      </clone>
      <primitive id="st" class="stonith" type="fence_dummy">
        <instance_attributes id="sti">
          <nvpair id="sti1" name="pcmk_host_list" value="n1"/>
          <nvpair id="sti2" name="mode" value="pass"/>
        </instance_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="a" node="n1" score="100"/>
      <rsc_location id="l2" rsc="a" node="n2" score="-INFINITY"/>
      <rsc_location id="l3" rsc="a">
        <rule id="l3r" score="50">
          <expression id="l3e" attribute="rack" operation="eq" value="x"/>
        </rule>
      </rsc_location>
      <rsc_location id="l4" rsc="a">
        <rule id="l4r" score="50">
          <expression id="l4e" attribute="rack" operation="not_defined"/>
        </rule>
      </rsc_location>
      <rsc_location id="l5" rsc="p" role="Promoted" node="n3" score="7"/>
      <rsc_location id="l6" rsc-pattern="^g" node="n3" score="3"/>
      <rsc_location id="l7" node="n1" score="3">
        <resource_set id="l7s">
          <resource_ref id="b"/>
          <resource_ref id="d"/>
        </resource_set>
      </rsc_location>
      <rsc_location id="l8" rsc="d" node="n3" score="1" resource-discovery="never"/>
      <rsc_location id="l9" rsc="c1" node="n3" score="-5"/>
      <rsc_colocation id="k1" rsc="b" with-rsc="a" score="INFINITY"/>
      <rsc_colocation id="k2" rsc="d" with-rsc="b" score="-INFINITY"/>
      <rsc_colocation id="k3" rsc="e" with-rsc="p" with-rsc-role="Promoted" score="10"/>
      <rsc_colocation id="k4" rsc="p" rsc-role="Promoted" with-rsc="a" with-rsc-role="Started" score="20"/>
      <rsc_colocation id="k5" score="INFINITY">
        <resource_set id="k5s" sequential="true">
          <resource_ref id="f"/>
          <resource_ref id="e"/>
        </resource_set>
        <resource_set id="k5t" sequential="false" role="Started">
          <resource_ref id="g"/>
          <resource_ref id="c"/>
        </resource_set>
      </rsc_colocation>
      <rsc_colocation id="k6" rsc="a" with-rsc="d" score="5" node-attribute="rack"/>
      <rsc_colocation id="k7" rsc="c" with-rsc="g" score="1"/>
      <rsc_order id="o7" first="c" then="g"/>
    </constraints>
  </configuration>
  <status/>
</cib>
