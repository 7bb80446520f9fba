#!/bin/sh
# Makes OUTDIR/debian.img, a disk with Debian 13, systemd and the guest agent that boots by UEFI:  guest/debian-disk.sh OUTDIR
#
# The guest reports its boots and shutdowns on the serial port. Needs root. A finished disk is kept until this script changes.
set -eu

packages=linux-image-cloud-amd64,initramfs-tools,zstd,systemd-sysv,systemd-boot-efi,udev,dbus,qemu-guest-agent,e2fsprogs
# Where the EFI system partition and the root begin, and the size of the disk, in MiB.
esp=1 root=65 size=1024

[ $# -eq 1 ] || { echo "usage: guest/debian-disk.sh OUTDIR" >&2; exit 2; }
out=$1
stamp=$(sha256sum <"$0" | cut -d' ' -f1)
if [ -s "$out/debian.img" ] && [ "$(cat "$out/debian.img.stamp" 2>/dev/null)" = "$stamp" ]; then
    exit 0
fi
mkdir -p "$out"
work=$(mktemp -d "${TMPDIR:-/tmp}/hafen-debian.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 1' HUP INT TERM
chmod 755 "$work"
mmdebstrap --quiet --variant=minbase --include="$packages" --dpkgopt=force-unsafe-io \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' trixie "$work/root"

cat >"$work/root/usr/local/sbin/report-boot" <<'END'
#!/bin/sh
echo boot >>/var/lib/boots
sync
echo "REPORT boot $(wc -l </var/lib/boots) by $(test -d /sys/firmware/efi && echo UEFI)" >/dev/ttyS0
END
chmod +x "$work/root/usr/local/sbin/report-boot"
cat >"$work/root/etc/systemd/system/report.service" <<'END'
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/sbin/report-boot
ExecStop=/bin/sh -c 'echo REPORT shutdown >/dev/ttyS0'
END
ln -s ../report.service "$work/root/etc/systemd/system/multi-user.target.wants/"
for unit in serial-getty@ttyS0.service systemd-firstboot.service; do
    ln -sf /dev/null "$work/root/etc/systemd/system/$unit"
done

mkdir -p "$work/esp/EFI/BOOT" "$work/esp/loader/entries"
cp "$work/root/usr/lib/systemd/boot/efi/systemd-bootx64.efi" "$work/esp/EFI/BOOT/BOOTX64.EFI"
cp "$work"/root/boot/vmlinuz-* "$work/esp/linux"
cp "$work"/root/boot/initrd.img-* "$work/esp/initrd"
printf 'linux /linux\ninitrd /initrd\noptions root=/dev/vda2 rw console=ttyS0 quiet cryptomgr.notests\n' >"$work/esp/loader/entries/debian.conf"

disk=$work/disk
truncate -s ${size}M "$disk"
printf 'label: gpt\n%sM,%sM,U\n%sM,,L\n' $esp $((root - esp)) $root | sfdisk --quiet "$disk"
mformat -i "$disk@@${esp}M" -F -T $(((root - esp) * 2048)) ::
mcopy -i "$disk@@${esp}M" -s "$work"/esp/* ::
mke2fs -q -F -t ext4 -E offset=$((root << 20)) -d "$work/root" "$disk" $((size - root - 2))M
rm -f "$out/debian.img.stamp"
mv "$disk" "$out/debian.img"
echo "$stamp" >"$out/debian.img.stamp"
