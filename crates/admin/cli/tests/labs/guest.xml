<domain type='qemu'>
  <name>NAME</name>
  <uuid>5d2c0a3e-0000-4000-8000-0000000000NUMBER</uuid>
  <memory unit='MiB'>96</memory>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
    <kernel>GUEST/kernel</kernel>
    <initrd>GUEST/initrd</initrd>
    <cmdline>console=ttyS0 quiet cryptomgr.notests nokaslr hafen.name=NAME hafen.interval=0.5</cmdline>
  </os>
  <features><acpi/></features>
  <devices>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw'/>
      <source file='DISK'/>
      <target dev='vda' bus='virtio'/>
      <!-- No image lock, as on a SAN: nothing but the cluster prevents a second copy. -->
      <shareable/>
    </disk>
    <interface type='bridge'>
      <mac address='52:54:00:88:01:NUMBER'/>
      <source bridge='br0'/>
      <model type='virtio'/>
    </interface>
    <serial type='pty'><log file='SERIAL' append='on'/></serial>
    <graphics type='vnc' autoport='yes' listen='127.0.0.1'/>
  </devices>
</domain>
