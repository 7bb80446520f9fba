<configuration>
  <crm_config/>
  <nodes/>
  <resources>
    <primitive id="p1" class="ocf" provider="heartbeat" type="Dummy"/>
  </resources>
  <constraints/>
  <acls>
    <acl_user id="joe">
      <read xpath="/cib/configuration" id="joe-read"/>
      <write ref="p1" id="joe-write"/>
      <deny tag="nvpair" id="joe-deny"/>
    </acl_user>
  </acls>
</configuration>
