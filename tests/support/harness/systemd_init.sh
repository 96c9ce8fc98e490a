#!/usr/bin/env bash
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
# Process 1 of a machine with systemd: systemd_init.sh NAME FOLDER [SHARED_FOLDER...]. See systemd_machine.py.
set -euo pipefail
[ $$ = 1 ] || { echo "systemd_init.sh must be process 1 of new namespaces" >&2; exit 1; }
name=$1 folder=$2
shift

read -r pid _ </proc/self/stat
mount -t proc proc /proc
hostname "$name"

# systemd would change settings of the whole machine. Only those of the network belong to the namespace.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
mount -o remount,bind,ro /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup

mount -t tmpfs -o mode=755 tmpfs /run
for path in /etc /var; do
    mkdir -p /run/overlay$path/{upper,work}
    mount -t overlay -o "lowerdir=$path,upperdir=/run/overlay$path/upper,workdir=/run/overlay$path/work" overlay $path
done
rm -rf /var/lib/nodenet /etc/hostname
cat /proc/sys/kernel/random/uuid >/run/boot_id
mount --bind /run/boot_id /proc/sys/kernel/random/boot_id

mkdir -p /run/lock /run/new/{tmp,dev/{pts,shm}}
cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} /run/new/dev
ln -s pts/ptmx /run/new/dev/ptmx
mount --bind /run/new/dev /dev
mount -t devpts -o ptmxmode=666 devpts /dev/pts

mount -t tmpfs tmpfs /run/new/tmp
for path; do
    [[ $path != /tmp/* ]] || mount --bind -o X-mount.mkdir "$path" "/run/new$path"
done
mount --rbind /run/new/tmp /tmp

# No unit of the real machine may start.
for path in {/etc,/lib,/usr/lib,/usr/local/lib}/systemd/system{,-generators}; do
    [ ! -d "$path" ] || mount -t tmpfs -o mode=755 tmpfs "$path"
done
# What a machine keeps for its next boot
for path in /var/lib /etc/systemd/system; do
    [ ! -d "$folder/$name.disk$path" ] || mount --bind "$folder/$name.disk$path" $path
done
for target in sysinit basic multi-user network-online timers; do
    printf '[Unit]\nDescription=%s\n' $target >/lib/systemd/system/$target.target
done
echo Wants=timers.target >>/lib/systemd/system/multi-user.target
mkdir /lib/systemd/system/service.d
printf '[Service]\nStandardOutput=append:%s\n' "$folder/$name.log" >/lib/systemd/system/service.d/log.conf

mount --make-rshared /
echo "$pid"
exec env -i container=nodenet-test setpriv --bounding-set=-sys_module,-sys_time,-sys_boot \
    /lib/systemd/systemd --unit=multi-user.target --log-target=null </dev/null >/dev/null
