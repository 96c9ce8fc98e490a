#!/usr/bin/env bash
# Process 1 of a machine, see machine.py: init.sh HOSTNAME LAB_DIRECTORY [EMPTY_DIRECTORY...]
# Prints its process id outside of the machine. Ends, with all processes of the machine, when its input is closed.
set -euo pipefail
[ $$ = 1 ] || { echo "init.sh must be process 1 of new namespaces" >&2; exit 1; }
name=$1 lab=$2
shift 2

read -r pid _ </proc/self/stat
mount -t proc proc /proc
hostname "$name"
printf lab-init >/proc/1/comm # with a shell as process 1, Ansible assumes systemd

mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/{lab,lock,sshd}
mount --bind "$lab" /run/lab
for folder in /etc /usr/local /var/cache /var/lib /var/log; do
    own=/run/overlay$folder
    mkdir -p "$own"/{upper,work}
    mount -t overlay -o "lowerdir=$folder,upperdir=$own/upper,workdir=$own/work" overlay "$folder"
done
for folder; do
    mount -t tmpfs -o "mode=$(stat -c %a "$folder")" tmpfs "$folder"
done
rm -f /etc/hosts /etc/resolv.conf
echo "127.0.0.1 localhost $name" >/etc/hosts
echo "nameserver 127.0.0.1" >/etc/resolv.conf

echo "$pid"
# While bash waits, it also collects the exit codes of daemons.
cat <&0 &
wait
