#!/usr/bin/env bash
# Runs a command in the checkout under Debian's kernel, which has IPVS and loadable modules: vm.sh COMMAND ...
#
# QEMU emulates the machine in software, without a network. The guest sees the files of this machine. It can change
# those of the checkout; all other changes stay in its memory.
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd -P)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/metal.nodenet/vm
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ ! -d "$cache" ]; then
    image=$(apt-cache depends linux-image-amd64 | awk '/Depends: linux-image/ {print $2}')
    (cd "$work" && apt-get download -qq busybox-static "$image")
    for package in "$work"/*.deb; do dpkg -x "$package" "$work/unpacked"; done
    for name in bin lib; do [ -e "$work/unpacked/$name" ] || ln -s "usr/$name" "$work/unpacked/$name"; done
    depmod -b "$work/unpacked" "$(ls "$work/unpacked/lib/modules")"
    mkdir -p "${cache%/*}"
    mv "$work/unpacked" "$cache"
fi

mkdir -p "$work"/initrd/{host,memory,new} "$work/result"
cp "$cache/bin/busybox" "$work/initrd"
modprobe -d "$cache" -S "$(ls "$cache/lib/modules")" -a --show-depends virtio_pci 9pnet_virtio 9p overlay |
    awk -v to="$work/initrd" '/^insmod/ && !seen[$2]++ {printf "%s %s/%02d.ko\n", $2, to, NR}' | xargs -n2 cp
cat >"$work/initrd/init" <<INIT
#!/busybox sh
export PATH=/
/busybox --install -s /
share() { mkdir -p "\$2"; mount -t 9p -o trans=virtio,version=9p2000.L,msize=512000,cache=loose "\$1" "\$2"; }
for module in /*.ko; do insmod \$module; done
share host /host
mount -t tmpfs memory /memory
mkdir /memory/upper /memory/work
mount -t overlay -o lowerdir=/host,upperdir=/memory/upper,workdir=/memory/work root /new
mount -t proc proc /new/proc; mount -t sysfs sys /new/sys; mount -t devtmpfs dev /new/dev; mount -t tmpfs run /new/run
share checkout "/new$top"
share result /new/run/result
share modules /new/usr/lib/modules
cp /busybox /command /new/run
exec switch_root /new /bin/bash /run/command
INIT
chmod +x "$work/initrd/init"
{
    export -p | grep -E '^declare -x (PATH|HOME|LC_ALL|XDG_CACHE_HOME|(NODENET_|ANSIBLE_|PYTHON)[A-Z_]*)='
    printf 'ln -s /proc/self/fd /dev/fd; mkdir /dev/shm /run/tmp; export TMPDIR=/run/tmp; cd %q\n' "$top"
    printf '%q ' "$@"
    printf '\necho $? >/run/result/status; sync; /run/busybox poweroff -f\n'
} >"$work/initrd/command"
(cd "$work/initrd" && find . | cpio -o -H newc --quiet) >"$work/initrd.cpio"

share=local,security_model=none,multidevs=remap
timeout --foreground 7200 qemu-system-x86_64 -accel tcg -m 3072 -nic none -display none -serial stdio -no-reboot \
    -kernel "$cache"/boot/vmlinuz-* -initrd "$work/initrd.cpio" \
    -append 'console=ttyS0 loglevel=1 panic=-1 mitigations=off' \
    -virtfs "$share,mount_tag=host,readonly=on,path=/" -virtfs "$share,mount_tag=checkout,path=$top" \
    -virtfs "$share,mount_tag=modules,readonly=on,path=$cache/lib/modules" \
    -virtfs "$share,mount_tag=result,path=$work/result" </dev/null
exit "$(cat "$work/result/status" || echo 1)"
