#!/usr/bin/env bash
# Runs on a node before containerd and the kubelet start, and keeps them from changing the real machine:
# isolate.sh CONTROLLERS...    one argument for each hierarchy of cgroup v1, such as cpu,cpuacct
set -euo pipefail
[ "$(cat /proc/1/comm)" = lab-init ] || { echo "isolate.sh must run on a machine of the lab" >&2; exit 1; }

# These hide the files of a cluster that the real machine belongs to. Containers also need a file system that is no
# overlay.
for folder in /etc/{cni,containerd,kubernetes} /var/lib/{cni,containerd,kubelet} /var/log/containers; do
    mount -t tmpfs -o mode=755,X-mount.mkdir tmpfs "$folder"
done
mkdir /etc/cni/net.d /etc/kubernetes/manifests

# The logs of containers stay in the directory of the lab.
mkdir -p "/run/lab/$HOSTNAME-pods" /var/log/pods
mount --bind "/run/lab/$HOSTNAME-pods" /var/log/pods

# containerd, the kubelet and the hostPath volumes of pods create directories here, such as /usr/lib/modules.
for folder in /opt /usr; do
    own=/run/overlay$folder
    mkdir -p "$own"/{upper,work}
    mount -t overlay -o "lowerdir=$folder,upperdir=$own/upper,workdir=$own/work" overlay "$folder"
done

# Privileged pods get every device of their node, so it has none of the real machine's hardware.
mkdir -p /run/dev/{pts,shm}
cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} /run/dev
ln -s null /run/dev/kmsg
ln -s pts/ptmx /run/dev/ptmx
mount --bind /run/dev /dev
mount -t devpts -o ptmxmode=666 devpts /dev/pts
mount -t tmpfs tmpfs /dev/shm

# The kubelet would write these settings of the whole machine. It finds its values in plain files.
mkdir /run/sysctl
for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
    kernel/keys/{root_maxkeys=1000000,root_maxbytes=25000000}; do
    path=${setting%=*}
    echo "${setting#*=}" >"/run/sysctl/${path##*/}"
    mount --bind "/run/sysctl/${path##*/}" "/proc/sys/$path"
done

# In the node's cgroup namespace, a new mount shows only the cgroups of the node.
mount -t tmpfs tmpfs /sys/fs/cgroup
for controllers; do
    mount -t cgroup -o "${controllers/#name=/none,name=},X-mount.mkdir" cgroup "/sys/fs/cgroup/${controllers#name=}"
done

# Volumes of pods can propagate mounts. That ends at the node, because its mounts were private.
mount --make-rshared /
