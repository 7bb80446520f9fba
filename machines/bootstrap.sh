#!/bin/sh
# Makes the Debian root that all images start from:  bootstrap.sh SUITE FOLDER
# Corosync, Pacemaker and crmsh are only downloaded, to /srv/packages: scenarios install them.
set -eu
suite=$1 root=$2

packages="linux-image-amd64 tiny-initramfs busybox-static udev kmod systemd-sysv dbus iproute2 iputils-ping procps psmisc
    openssh-server xen-system-amd64 qemu-system-x86 resource-agents snmp ipmitool at needrestart socat curl ca-certificates
    libpam-systemd apparmor e2fsprogs qemu-utils restic"
case $suite in
    bookworm) packages="$packages fence-agents qemu-system-xen" ;;
    *) packages="$packages fence-agents-apc-snmp fence-agents-ipmilan cluster-glue" ;;
esac

set -- --variant=minbase --include="$packages" --dpkgopt=force-unsafe-io
for path in '/usr/share/doc/*' '/usr/share/locale/*' '*/kernel/sound/*' '*/kernel/drivers/gpu/*' '*/kernel/drivers/media/*' \
    '*/kernel/drivers/net/wireless/*' '*/kernel/drivers/net/ethernet/*' '*/botocore/data/*'; do
    set -- "$@" --dpkgopt="path-exclude=$path"
done
# The machines boot with an initrd of the lab's own.
export INITRD=No
# shellcheck disable=SC2016
mmdebstrap "$@" --customize-hook='mkdir -p "$1/srv/packages/partial"' \
    --customize-hook='chroot "$1" apt-get install -y --download-only --no-install-recommends -o Dir::Cache::archives=/srv/packages \
        corosync corosync-qdevice corosync-qnetd pacemaker pacemaker-cli-utils crmsh sbd libvirt-daemon-system libvirt-clients libvirt-daemon-driver-xen \
        ifupdown ifenslave bridge-utils open-iscsi multipath-tools lvm2 lvm2-lockd dlm-controld nfs-kernel-server drbd-utils ocfs2-tools ovmf swtpm-tools' \
    "$suite" "$root"
cd "$root/srv/packages"
rm -r partial lock
dpkg-scanpackages . >Packages
