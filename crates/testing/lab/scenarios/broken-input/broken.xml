<cib admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <resources>
      <primitive id="vm1"
