#!/bin/sh
# Puts the lab guest's `kernel` and `initrd`, the demo's `demo-initrd`, and the guest `writer` into a directory:  guest/build.sh OUTDIR
#
# The kernel comes out of the package that linux-image-cloud-amd64 depends on; nothing is installed, root is not needed.
# A finished OUTDIR is kept until this script, `init`, `writer.c`, `demo/` or busybox changes; delete it to build anew.
set -eu

here=$(cd "$(dirname "$0")" && pwd)
modules="virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk virtio_balloon evdev button failover net_failover virtio_net efivarfs"
applets="sh mount insmod cat stty poweroff dd head sleep sync acpid chmod mkdir xxd"
demo_modules="virtio_console pvpanic pvpanic-mmio"
demo_applets="arping httpd ip setsid timeout"

fail() {
    echo "guest/build.sh: $*" >&2
    exit 1
}

# The bytes of a module, whatever it is compressed with.
module_bytes() {
    case "$1" in
        *.xz) xz -dc "$1" ;;
        *.zst) zstd -qdc "$1" ;;
        *.gz) gzip -dc "$1" ;;
        *) cat "$1" ;;
    esac
}

fetch_kernel() {
    package=$(apt-cache depends linux-image-cloud-amd64 2>/dev/null |
        sed -n 's/^ *Depends: \(linux-image-[0-9][^ ]*\).*/\1/p' | head -n 1)
    [ -n "$package" ] ||
        fail "apt does not know linux-image-cloud-amd64: run 'apt-get update' as root, then this again"
    (cd "$work" && apt-get download -q "$package" >download.log 2>&1) || {
        cat "$work/download.log" >&2
        fail "cannot download $package: run 'apt-get update' as root, then this again"
    }
    dpkg-deb -x "$work/$package"_*.deb "$work/package"
    rm -f "$work/$package"_*.deb
}

add_modules() {
    for module; do
        file=$(find "$work/package" -name "$module.ko" -o -name "$module.ko.*" | head -n 1)
        [ -z "$file" ] || module_bytes "$file" >"$root/modules/$module.ko"
    done
}

need_applet() {
    "$busybox" --list | grep -qx "$1" || fail "$busybox has no applet '$1': install busybox-static"
}

pack() {
    (cd "$root" && find . | LC_ALL=C sort | cpio -o -H newc -R 0:0 --quiet --reproducible) | gzip -1n >"$work/$1"
}

build_initrd() {
    root=$work/root
    mkdir -p "$root/bin" "$root/modules" "$root/proc" "$root/sys" "$root/dev" "$root/etc/acpi/PWRF"
    cp "$busybox" "$root/bin/busybox"
    for applet in $applets; do
        need_applet "$applet"
        ln -s busybox "$root/bin/$applet"
    done
    ln -s bin "$root/sbin"
    # shellcheck disable=SC2086
    add_modules $modules
    cp "$here/init" "$root/init"
    chmod 755 "$root/init"
    pack initrd
}

# Extends the tree of build_initrd.
build_demo_initrd() {
    for applet in $demo_applets; do need_applet "$applet"; done
    for applet in $("$busybox" --list); do
        [ -e "$root/bin/$applet" ] || ln -s busybox "$root/bin/$applet"
    done
    # shellcheck disable=SC2086
    add_modules $demo_modules
    install -m 755 "$here/demo/init" "$root/init"
    install -m 755 "$here/demo/agent" "$here/demo/work" "$root/bin"
    install -D -m 644 "$here/demo/index.html" "$root/www/index.html"
    install -D -m 755 "$here/demo/status" "$root/www/cgi-bin/status"
    pack demo-initrd
}

# Only tests use it, so the demo needs no compiler.
build_writer() {
    cc -m32 -march=i586 -Os -Wall -ffreestanding -fno-pie -fno-stack-protector -fcf-protection=none -nostdlib -static \
        -Wl,-n,-Ttext=0x100000,--build-id=none,--no-warn-rwx-segments -o "$work/writer" "$here/writer.c"
    mv "$work/writer" "$out/writer"
}

[ $# -eq 1 ] || { echo "usage: guest/build.sh OUTDIR" >&2; exit 2; }
out=$1
busybox=$(command -v busybox) || fail "busybox is missing: run guest/install-qemu.sh"
compiler=$(command -v cc) || true
stamp=$(cat "$here/build.sh" "$here/init" "$here/writer.c" "$here"/demo/* "$busybox" ${compiler:+"$compiler"} | sha256sum | cut -d' ' -f1)
if [ -s "$out/kernel" ] && [ -s "$out/initrd" ] && [ -s "$out/demo-initrd" ] && [ "$(cat "$out/stamp" 2>/dev/null)" = "$stamp" ]; then
    exit 0
fi
mkdir -p "$out"
work=$(mktemp -d "${TMPDIR:-/tmp}/hafen-guest.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
chmod 755 "$work"
fetch_kernel
build_initrd
build_demo_initrd
[ -z "$compiler" ] || build_writer
kernel=$(find "$work/package" -path '*/boot/vmlinuz-*' | head -n 1)
[ -n "$kernel" ] || fail "the package $package holds no boot/vmlinuz-*"
# The stamp goes last: a build that was cut off is built again.
rm -f "$out/stamp"
cp "$kernel" "$out/kernel.new" && mv "$out/kernel.new" "$out/kernel"
for name in initrd demo-initrd; do
    cp "$work/$name" "$out/$name.new" && mv "$out/$name.new" "$out/$name"
done
echo "$stamp" >"$out/stamp"
