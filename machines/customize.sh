#!/bin/sh
# Makes a disk image from a Debian root, which stays unchanged:  customize.sh ROOT WORK IMAGE [PACKAGE...]
# WORK/extra is copied over the root, then the packages are installed from its /srv.
# Call it in a mount namespace of its own.
set -eu
base=$1 work=$2 image=$3
shift 3
root=$work/root
mkdir "$work/upper" "$work/scratch" "$root"
mount -t overlay overlay -o "lowerdir=$base,upperdir=$work/upper,workdir=$work/scratch" "$root"
cp -r "$work/extra/." "$root"
cd "$root"

rm -f etc/apt/sources.list.d/* etc/resolv.conf etc/hostname etc/machine-id var/lib/dbus/machine-id
touch etc/machine-id
for folder in srv/hafen srv/next; do (cd $folder && dpkg-scanpackages . >Packages); done
mount -t proc proc proc
printf '#!/bin/sh\nexit 101\n' >usr/sbin/policy-rc.d
chmod +x usr/sbin/policy-rc.d
chroot . apt-get update
NEEDRESTART_SUSPEND=1 DEBIAN_FRONTEND=noninteractive chroot . apt-get install -y "$@"
rm usr/sbin/policy-rc.d

# One key for all: hosts log in to each other for stonith:ssh.
mkdir -p root/.ssh
cp "$base/../key" root/.ssh/id_ed25519
cp "$base/../key.pub" root/.ssh/authorized_keys
# ipmi_sim does not answer the question for its cipher suites, and ipmitool would wait 10 s for that in each call.
mv usr/bin/ipmitool usr/bin/ipmitool.real
printf '#!/bin/sh\nexec /usr/bin/ipmitool.real -C 3 "$@"\n' >usr/bin/ipmitool
chmod +x usr/bin/ipmitool
chroot . systemctl enable lab-network.service
# Root's user manager would stop and start between two logins, which overloads a machine that was just loaded from a snapshot.
install -D -m 644 /dev/null var/lib/systemd/linger/root
# What costs time under emulation and is of no use here.
for unit in getty.target serial-getty@.service apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer fstrim.timer \
    e2scrub_all.timer e2scrub_reap.service systemd-binfmt.service systemd-firstboot.service systemd-pstore.service ldconfig.service \
    systemd-hwdb-update.service systemd-journal-catalog-update.service systemd-update-utmp.service ipmievd.service \
    dev-hugepages.mount sys-kernel-debug.mount sys-kernel-tracing.mount modprobe@drm.service; do
    ln -sf /dev/null "etc/systemd/system/$unit"
done
mkdir -p etc/systemd/system-generators
for generator in cryptsetup debug getty gpt-auto hibernate-resume integritysetup rc-local run ssh system-update veritysetup; do
    ln -s /dev/null "etc/systemd/system-generators/systemd-$generator-generator"
done
# AppArmor's profiles for desktop programs confine nothing, and loading them takes a minute.
grep -rl --null 'flags=(unconfined)' etc/apparmor.d | xargs -0 -r rm
umount proc

truncate -s 3G "$image"
mke2fs -q -t ext4 -m 0 -O ^metadata_csum -E assume_storage_prezeroed=1 -d "$root" "$image"
