#!/usr/bin/env bash
# Boots Debian 12 with systemd and enforcing SELinux, and prints its console: boot.sh FOLDER
#
# FOLDER becomes /usr/lib/nodenet-test in the guest. It has the node agent, agent.pyz, and guest.py, which runs at each
# boot. If that succeeds, the guest reboots, and if it fails, the guest is switched off.
# QEMU emulates the machine in software, without a network. The policy is loaded only there.
set -euo pipefail

files=${1:?usage: boot.sh FOLDER}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/metal.nodenet/selinux
root=$cache/root kernel=$cache/kernel
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

install_system() {
    local packages=systemd,systemd-sysv,udev,kmod,python3,iptables,ipset,nftables,iproute2,policycoreutils image
    rm -rf "$root" "$kernel"
    unshare --mount debootstrap --variant=minbase --include=$packages bookworm "$root" >"$cache/debootstrap.log"
    # The guest's own lists have the policy and the kernel of its release, whatever this machine runs.
    local apt=(-o "Dir::State::lists=$root/var/lib/apt/lists" -o "Dir::Etc::sourcelist=$root/etc/apt/sources.list"
        -o Dir::Etc::sourceparts=- -o "Dir::Cache=$root/var/cache/apt" -o Dir::State::status=/dev/null
        -o APT::Sandbox::User=root)
    apt-get "${apt[@]}" update -qq
    image=$(apt-cache "${apt[@]}" depends linux-image-amd64 | awk '/Depends: linux-image/ {print $2}')
    (cd "$work" && apt-get "${apt[@]}" download -qq busybox-static selinux-policy-default "$image")
    dpkg -x "$work"/busybox-static*.deb "$kernel"
    dpkg --fsys-tarfile "$work"/linux-image*.deb | tar -x -C "$kernel" --wildcards './boot/*' './lib/modules/*/modules.*' \
        '*/kernel/net/*' '*/kernel/lib/*' '*/kernel/crypto/*' '*/kernel/fs/ext4/*' '*/kernel/fs/jbd2/*' \
        '*/kernel/fs/mbcache*' '*/drivers/virtio/*' '*/virtio_blk*' '*/drivers/net/veth*'
    depmod -b "$kernel" "$(ls "$kernel/lib/modules")"
    cp -a "$kernel/lib/modules" "$root/usr/lib/"
    dpkg -x "$work"/selinux-policy-default*.deb "$root"
    # -n: only build the policy.
    sed 's|.*|-i/usr/share/selinux/default/&.pp.bz2|' "$root/usr/share/selinux/default/.modules" |
        xargs chroot "$root" semodule -n -X 100 -s default
    rm -rf "$root"/var/cache/apt/* "$root"/var/lib/apt/lists/* "$root"/usr/share/{doc,man,locale}
}

build_initrd() {
    mkdir -p "$work"/initrd/{dev,new}
    cp "$kernel/bin/busybox" "$work/initrd"
    modprobe -d "$kernel" -S "$(ls "$kernel/lib/modules")" -a --show-depends virtio_pci virtio_blk crc32c_generic ext4 |
        awk -v to="$work/initrd" '/^insmod/ && !seen[$2]++ {printf "%s %s/%02d.ko\n", $2, to, NR}' | xargs -n2 cp
    cat >"$work/initrd/init" <<'INIT'
#!/busybox sh
for module in /*.ko; do /busybox insmod $module; done
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /new
exec /busybox switch_root /new /lib/systemd/systemd
INIT
    chmod +x "$work/initrd/init"
    (cd "$work/initrd" && find . | cpio -o -H newc --quiet) >"$work/initrd.cpio"
}

# The agent compiles itself at each start, which is slow in an emulator. So the guest's Python gets the compiled code.
install_files() {
    rm -rf "$root/usr/lib/nodenet-test"
    cp -r "$files" "$root/usr/lib/nodenet-test"
    cp "$(dirname "$0")/compiled_agent.py" "$root/etc/python3.11/sitecustomize.py"
    chroot "$root" /usr/bin/python3 -c 'import sitecustomize; sitecustomize.fill("/usr/lib/nodenet-test/agent.pyz")'
    chroot "$root" /usr/bin/python3 -m compileall -q /usr/lib/nodenet-test
}

configure_systemd() {
    local units=$root/etc/systemd/system name
    # The test has the domain of root's SSH session, as Ansible's modules do.
    cat >"$units/test.service" <<'UNIT'
[Unit]
After=k3s.service
SuccessAction=reboot
FailureAction=poweroff-immediate
[Service]
SELinuxContext=unconfined_u:unconfined_r:unconfined_t:s0-s0:c0.c1023
ExecStart=/bin/bash -c 'exec /usr/bin/python3 -u /usr/lib/nodenet-test/guest.py >/dev/ttyS0 2>&1'
UNIT
    cat >"$units/k3s.service" <<'UNIT'
[Unit]
Description=Note the rules and the service that k3s would find at its start
[Service]
Type=oneshot
ExecStart=/bin/sh -c '{ iptables-save; ipset save; nft list ruleset; } 2>&1 | cat >/run/rules-at-start'
ExecStart=/bin/sh -c 'systemctl is-active nodenet-pods 2>&1 | cat >/run/pod-service-at-start'
UNIT
    mkdir -p "$units/multi-user.target.wants" "$root/etc/systemd/system.conf.d"
    ln -sf ../test.service ../k3s.service "$units/multi-user.target.wants"
    # These would only make the boot slower.
    rm -rf "$units/timers.target.wants"
    for name in systemd-{udevd,udev-trigger,logind,random-seed,sysusers,journal-catalog-update,user-sessions}.service \
        {ldconfig,e2scrub_reap,getty-static,serial-getty@ttyS0,modprobe@,selinux-autorelabel-mark}.service \
        systemd-udevd-{control,kernel}.socket systemd-journald-audit.socket getty.target; do
        ln -sf /dev/null "$units/$name"
    done
    printf '[Manager]\nDefaultTimeoutStartSec=600\n' >"$root/etc/systemd/system.conf.d/slow.conf"
    echo node1 >"$root/etc/hostname"
}

mkdir -p "$cache"
(
    flock --timeout 1800 9
    # Raise the number with each change of install_system.
    if [ ! -e "$cache/complete-2" ]; then
        rm -f "$cache"/complete*
        install_system
        touch "$cache/complete-2"
    fi
    build_initrd
    install_files
    configure_systemd
    printf 'SELINUX=enforcing\nSELINUXTYPE=default\n' >"$root/etc/selinux/config"
    # This only writes extended attributes.
    setfiles -F -m -r "$root" "$root/etc/selinux/default/contexts/files/file_contexts" "$root"
    mke2fs -q -t ext4 -d "$root" "$work/disk" 700M >/dev/null
) 9>"$cache/lock"

timeout --foreground 3000 qemu-system-x86_64 -accel tcg -m 1024 -nic none -display none -serial stdio \
    -kernel "$kernel"/boot/vmlinuz-* -initrd "$work/initrd.cpio" -drive "file=$work/disk,format=raw,if=virtio,cache=unsafe" \
    -append 'console=ttyS0 quiet loglevel=1 mitigations=off security=selinux audit=1 log_buf_len=8M cryptomgr.notests
             sysctl.kernel.printk_ratelimit=0 systemd.show_status=0 systemd.service_watchdogs=0' </dev/null
