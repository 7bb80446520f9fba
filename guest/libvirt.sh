#!/bin/sh
# libvirt.sh FOLDER [backports]: unpacks Debian's libvirt and a QEMU that fits it, with what this machine lacks for them.
#
# Nothing is installed. The hosts of a lab see the folder laid over the machine's own files. Needs root.
set -eu
folder=$(realpath -m "$1")
wrapper=$(dirname "$0")/qemu-wrapper.sh qemu=usr/bin/qemu-system-x86_64
if [ -d "$folder" ]; then
    [ ! -e "$folder/$qemu.real" ] || cmp -s "$wrapper" "$folder/$qemu" || install "$wrapper" "$folder/$qemu"
    [ ! -d "$folder/usr/share/OVMF" ] || exit 0
fi
# shellcheck source=/dev/null
codename=$(. /etc/os-release && echo "$VERSION_CODENAME")
release=$codename${2:+-$2}
work=$folder.new
rm -rf "$work"
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/archives/partial" "$work/lists/partial" "$work/root/usr/lib" "$work/root/usr/bin" "$work/root/usr/sbin"
for name in lib bin sbin; do ln -s "usr/$name" "$work/root/$name"; done

# shellcheck disable=SC2016
mirror=$(apt-get indextargets --format '$(REPO_URI) $(RELEASE)' | awk -v name="$codename" '$2 == name { print $1; exit }')
printf '%s\n' "$codename" "$release" | uniq | sed "s|.*|deb ${mirror:-http://deb.debian.org/debian} & main|" >"$work/sources.list"
# apt must not count on an installed QEMU: an older libvirt cannot migrate with a newer one.
# Other installed packages may depend on the hidden ones, as virt-manager does, and apt refuses to work with unmet dependencies.
hidden='(qemu|libvirt|python3-libvirt|ovmf)'
awk -v RS= -v ORS='\n\n' "!/^Package: $hidden/" /var/lib/dpkg/status | grep -Ev "^(Pre-)?Depends:.* $hidden" >"$work/status"
get() {
    apt-get -qq -o "Dir::State::status=$work/status" -o "Dir::State::lists=$work/lists" -o "Dir::Cache=$work" \
        -o "Dir::Etc::sourcelist=$work/sources.list" -o Dir::Etc::sourceparts=- -o APT::Sandbox::User=root "$@"
}
unpack() {
    get install --download-only --no-install-recommends -t "$release" "$@"
    for package in "$work"/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$work/root"
    done
}
get update
# An existing folder lacks only the UEFI firmware. That comes last, because it marks the folder as complete.
if [ -d "$folder" ]; then
    unpack ovmf
    cp -a "$work/root/usr/share/qemu" "$folder/usr/share"
    mv "$work/root/usr/share/OVMF" "$folder/usr/share"
    exit 0
fi
# Newer releases have the leases in a package of their own.
leases=libvirt-daemon-plugin-lockd
get install --simulate -t "$release" "$leases" >/dev/null 2>&1 || leases=libvirt-daemon
unpack "$leases" libvirt-daemon-system libvirt-daemon-driver-qemu libvirt-clients qemu-system-x86 qemu-utils libxml2-utils ovmf swtpm swtpm-tools
# The package makes this link when it is installed. Newer releases of libvirtd do not start without it.
ln -s iptables-nft "$work/root/usr/sbin/iptables"
if dpkg --compare-versions "$(dpkg-deb --field "$work"/archives/qemu-system-x86_*.deb Version)" lt 1:8; then
    mv "$work/root/$qemu" "$work/root/$qemu.real"
    install "$wrapper" "$work/root/$qemu"
fi
mv "$work/root" "$folder"
