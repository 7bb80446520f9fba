<configuration>
  <resources>
    <primitive id="p1" class="ocf" provider="heartbeat" type="Dummy"/>
  </resources>
  <acls>
    <acl_role id="watch">
      <acl_permission id="watch-0" kind="read" xpath="/cib/configuration"/>
    </acl_role>
    <acl_target id="joe">
      <role id="watch"/>
    </acl_target>
  </acls>
</configuration>
