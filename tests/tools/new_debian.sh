#!/usr/bin/env bash
# Manages a minimal Debian system with make and a clone of HEAD. It shares the kernel and the network of this machine.
#
#   new_debian.sh create RELEASE   makes a new one, such as trixie, and removes the previous one
#   new_debian.sh run COMMAND...   runs a command in its clone, without the variables of the caller
#
# The system stays in the virtual environment, so that you can repeat a test: new_debian.sh run .venv/bin/pytest --lf
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd -P)
root=${VENV:-$top/.venv}/new-debian
clone=/srv/nodenet
# The certificates that this machine trusts, for example that of a proxy
certificates=/etc/ssl/machine.crt

create() {
    if ! command -v debootstrap >/dev/null; then
        apt-get update -q
        DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends debootstrap
    fi
    rm -rf --one-file-system "$root"
    # In its own namespace, an interrupted debootstrap leaves no mounts.
    unshare --mount debootstrap --variant=minbase --include=make "$1" "$root" \
        "${NODENET_DEBIAN_MIRROR:-http://deb.debian.org/debian}" | tail -n 5
    cp /etc/hosts "$root/etc/hosts"
    install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$root$certificates"
    git clone --quiet --no-hardlinks "$top" "$root$clone"
}

# Runs in new mount and PID namespaces. chroot would not do: it forbids user namespaces, and nsenter leaves it.
enter() {
    mount --bind "$root" "$root"
    cd "$root"
    mount -t proc proc proc
    mount -t tmpfs -o mode=755 tmpfs run
    mkdir run/lock
    mount --rbind /sys sys
    mount --rbind /dev dev
    pivot_root . mnt
    umount --lazy /mnt
    cd "$clone"
    env -i HOME=/root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin "PIP_CERT=$certificates" "$@"
}

case ${1:-} in
    create) create "${2:?name a release}" ;;
    run)
        export root clone certificates
        export -f enter
        # Because of "exit", the shell stays as process 1, which collects orphans.
        exec unshare --mount --pid --fork --kill-child bash -ec 'enter "$@"; exit' bash "${@:2}"
        ;;
    *)
        echo 'usage: new_debian.sh create RELEASE | run COMMAND...' >&2
        exit 2
        ;;
esac
