# shellcheck shell=sh
# In a lab host: replaces Hafen and Corosync by Pacemaker and Corosync from a root folder, with the same corosync.conf.
# Arguments: that folder, the lab's folder, the lab's executable.
set -eu
# Only a lab host has this program, and its mounts are its own.
lab-service stop hafen >/dev/null
lab-service stop corosync >/dev/null
base=/run/pacemaker-root
root=$base/merged
mkdir "$base"
mount -t tmpfs tmpfs "$base"
mkdir "$base/upper" "$base/work" "$root"
mount -t overlay overlay -o "lowerdir=$1,upperdir=$base/upper,workdir=$base/work" "$root"
for folder in /dev /proc /etc/corosync /usr/lib/ocf/resource.d/lab "$2"; do
  mkdir -p "$root$folder"
  mount --rbind "$folder" "$root$folder"
done
mount -t tmpfs tmpfs "$root/dev/shm"
cp /etc/hosts "$root/etc/hosts"
ln -s "$3" "$root/usr/sbin/fence_hafen_lab"
# Corosync can fork before it accepts connections, and must outlive this shell.
env -i PATH=/usr/sbin:/usr/bin chroot "$root" setsid --wait sh -c 'corosync && sleep 2 && { pacemakerd & }' </dev/null >"$base/log" 2>&1
echo started
