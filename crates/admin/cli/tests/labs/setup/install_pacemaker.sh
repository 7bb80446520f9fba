# shellcheck shell=sh
# In a bare lab host: installs Pacemaker from a root folder, and starts it as a cluster of host1 and host2.
# Arguments: that folder, the lab's folder.
set -eu
# Only a lab host has this program, and its files and mounts are its own.
command -v lab-service >/dev/null
base=/run/pacemaker-root
root=$base/merged
mkdir -p "$base" /etc/corosync
mount -t tmpfs tmpfs "$base"
mkdir "$base/upper" "$base/work" "$root"
mount -t overlay overlay -o "lowerdir=$1,upperdir=$base/upper,workdir=$base/work" "$root"
for folder in /dev /proc /usr/lib/ocf/resource.d/lab "$2"; do
  mkdir -p "$root$folder"
  mount --rbind "$folder" "$root$folder"
done
# The agents keep their state here.
mount --bind /run "$root/run"
cp /etc/hosts "$root/etc/hosts"
for name in pacemakerd cibadmin crm_attribute crm_mon crm_resource; do
  rm -f "/usr/sbin/$name"
  printf '#!/bin/sh\nexec env -i PATH=/usr/sbin:/usr/bin /usr/sbin/chroot %s %s "$@"\n' "$root" "$name" >"/usr/sbin/$name"
  chmod 755 "/usr/sbin/$name"
done
cat >/usr/bin/service-with-pacemaker <<'END'
#!/bin/sh
runs() { pgrep -x -r D,R,S pacemakerd >/dev/null; }
case "$1 $2" in
  "start pacemaker") setsid --fork /usr/sbin/pacemakerd </dev/null >/run/pacemaker.log 2>&1 ;;
  "status pacemaker") runs ;;
  "stop pacemaker")
    /usr/sbin/pacemakerd --shutdown
    for _ in $(seq 600); do
      runs || exit 0
      sleep 0.1
    done
    exit 1
    ;;
  *) exec lab-service "$@" ;;
esac
END
chmod 755 /usr/bin/service-with-pacemaker
echo /usr/bin/service-with-pacemaker >/etc/hafen/service-command
tr ';' '\n' >/etc/corosync/corosync.conf <<'END'
totem {;version: 2;cluster_name: old;token: 10000;}
system {;sched_rr: no;}
quorum {;provider: corosync_votequorum;two_node: 1;}
nodelist {
node {;name: host1;nodeid: 1;ring0_addr: 10.77.0.1;}
node {;name: host2;nodeid: 2;ring0_addr: 10.77.0.2;}
}
END
lab-service start corosync
service-with-pacemaker start pacemaker
