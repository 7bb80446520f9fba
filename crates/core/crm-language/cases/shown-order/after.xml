<configuration>
  <crm_config/>
  <nodes>
    <node uname="n1" id="n1"/>
  </nodes>
  <resources>
    <primitive id="p1" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="p2" class="ocf" provider="heartbeat" type="Dummy"/>
    <primitive id="st" class="stonith" type="null">
      <instance_attributes id="st-instance_attributes">
        <nvpair name="hostlist" value="n1" id="st-instance_attributes-hostlist"/>
      </instance_attributes>
    </primitive>
  </resources>
  <constraints>
    <rsc_location id="Z1" rsc="p1" score="100" node="n1"/>
    <rsc_colocation id="b2" score="INFINITY" rsc="p1" with-rsc="p2"/>
    <rsc_order id="a3" first="p1" then="p2"/>
    <rsc_location id="c4" rsc="p1" score="100" node="n1"/>
    <rsc_ticket id="T5" ticket="tick" rsc="p1"/>
    <rsc_ticket id="z6" ticket="tick" rsc="p1"/>
  </constraints>
  <fencing-topology>
    <fencing-level target="n1" index="1" devices="st" id="fencing"/>
  </fencing-topology>
  <acls>
    <acl_role id="r7">
      <acl_permission kind="read" reference="p1" id="r7-0"/>
    </acl_role>
    <acl_target id="y8">
      <role id="r7"/>
    </acl_target>
    <acl_group id="x9">
      <role id="r7"/>
    </acl_group>
    <acl_target id="w10">
      <role id="r7"/>
    </acl_target>
  </acls>
</configuration>
