<configuration>
  <crm_config/>
  <nodes/>
  <resources>
    <primitive id="p1" class="ocf" provider="heartbeat" type="Dummy"/>
  </resources>
  <constraints/>
  <acls>
    <acl_role id="watch">
      <read xpath="/cib/configuration" id="watch-read"/>
      <write xpath="//primitive[@id='p1']/meta_attributes" id="watch-write"/>
    </acl_role>
    <acl_user id="joe">
      <role_ref id="watch"/>
    </acl_user>
  </acls>
</configuration>
