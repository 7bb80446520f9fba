<configuration>
  <crm_config/>
  <nodes/>
  <resources>
    <bundle id="bu" description="a bundle">
      <docker image="pcmk:httpd" replicas="3"/>
      <network ip-range-start="10.10.10.123" host-netmask="24">
        <port-mapping port="80" id="bu-0"/>
        <port-mapping range="1-2" id="bu-1"/>
      </network>
      <storage>
        <storage-mapping target-dir="/var/www/html" source-dir="/srv/www" options="rw" id="bu-2"/>
        <storage-mapping target-dir="/b" source-dir-root="/c" id="bu-3"/>
      </storage>
      <primitive id="y9" class="ocf" provider="heartbeat" type="Dummy"/>
      <meta_attributes id="bu-meta_attributes">
        <nvpair name="target-role" value="Stopped" id="bu-meta_attributes-target-role"/>
      </meta_attributes>
    </bundle>
    <bundle id="b2">
      <podman image="x" options="a b"/>
      <network>
        <port-mapping port="80" internal-port="80" id="b2-0"/>
      </network>
      <storage/>
    </bundle>
  </resources>
  <constraints/>
</configuration>
