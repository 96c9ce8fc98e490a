#!/bin/sh
# Installs what the commands of the Makefile need, unless it is installed.
#
#   setup.sh demo | bench | lint | test | vm      for these commands
#   setup.sh slow                                 includes lint and test, Chromium and podman. Also for the scenarios
#   setup.sh lab                                  also for make live and make record
#   setup.sh clean                                removes everything that make created in this checkout
#
# Debian packages are installed with apt-get if a command is missing. Python packages and other collections go into the
# virtual environment $VENV, where a symbolic link makes this checkout the collection metal.nodenet.
set -eu

what=${1:?usage: setup.sh demo|bench|lint|test|slow|lab|vm|clean}
top=$(cd "$(dirname "$0")/../.." && pwd -P)
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
# Installing packages must not restart the services of this machine.
export NEEDRESTART_SUSPEND=1
PYTHON=${PYTHON:-python3}
VENV=${VENV:-$top/.venv}
# the requirements that are installed in $VENV
stamp=$VENV/.nodenet-requirements

say() { printf 'setup: %s\n' "$*"; }
die() { printf 'setup: %s\n' "$@" >&2; exit 1; }
has() { command -v "$1" >/dev/null 2>&1; }

clean() {
    if [ -e "$VENV" ] && [ ! -e "$stamp" ]; then
        die "make did not create $VENV, so remove it yourself"
    fi
    if [ "$(id -u)" = 0 ] && has podman; then
        # containers of interrupted scenarios; other checkouts use the images, too
        checkout=$(printf %s "$top" | sha1sum | cut -c1-6)
        podman ps --all --quiet --filter "label=metal.nodenet=$checkout" | xargs -r podman rm --force --time 0
    fi
    rm -rf "$VENV" "$top/.mypy_cache" "$top/.pytest_cache" "$top/.ruff_cache" "$top/.hypothesis" "$top/.ansible" \
        "$top/site"
    find "$top" -name __pycache__ -type d -prune -exec rm -rf {} +
}

# The lab starts sshd in its own namespaces. Debian's package would start one on this machine, now and after each boot,
# unless this file exists.
disable_sshd_service() {
    say "creating /etc/ssh/sshd_not_to_be_run. Remove it if this machine should accept SSH connections"
    mkdir -p /etc/ssh
    echo "openssh-server was installed only for the tests of metal.nodenet." >/etc/ssh/sshd_not_to_be_run
}

install_debian_packages() {
    # command:package
    commands="ip:iproute2 iptables:iptables"
    for_tests="git:git sysctl:procps ipset:ipset conntrack:conntrack nfacct:nfacct nft:nftables"
    case $what in
        demo) commands="$commands ipset:ipset" ;;
        bench) commands="$commands sysctl:procps nft:nftables" ;;
        lint) commands="git:git shellcheck:shellcheck" ;;
        test) commands="$commands $for_tests" ;;
        slow) commands="$commands $for_tests shellcheck:shellcheck podman:podman chromium:chromium
            modprobe:kmod ssh:openssh-client sshd:openssh-server sudo:sudo wg:wireguard-tools
            wireguard-go:wireguard-go ethtool:ethtool nc.openbsd:netcat-openbsd /lib/systemd/systemd:systemd" ;;
        vm) commands="$commands sysctl:procps ipset:ipset conntrack:conntrack nft:nftables ipvsadm:ipvsadm cpio:cpio
            depmod:kmod qemu-system-x86_64:qemu-system-x86 podman:podman apparmor_parser:apparmor
            wg:wireguard-tools ethtool:ethtool /lib/systemd/systemd:systemd debootstrap:debootstrap
            mke2fs:e2fsprogs setfiles:policycoreutils openssl:openssl" ;;
        lab) commands="$commands sysctl:procps ipset:ipset conntrack:conntrack nfacct:nfacct nft:nftables
            modprobe:kmod ssh:openssh-client sshd:openssh-server sudo:sudo /usr/bin/python3:python3
            arping:iputils-arping tcpdump:tcpdump nc.openbsd:netcat-openbsd /lib/systemd/systemd:systemd" ;;
    esac
    missing=
    for pair in $commands; do
        has "${pair%:*}" || missing="$missing ${pair#*:}"
    done
    # Debian's Python has no venv without this package. It depends on python3.
    [ -x "$VENV/bin/pip" ] || "$PYTHON" -c 'import ensurepip, venv' 2>/dev/null || missing="$missing python3-venv"
    [ -n "$missing" ] || return 0
    say "installing Debian packages:$missing"
    has apt-get || die "apt-get does not exist. Install the packages in another way, then run make again"
    [ "$(id -u)" = 0 ] || die "apt-get requires root. Run make as root, or install the packages first"
    export DEBIAN_FRONTEND=noninteractive
    apt-get update -q
    case $missing in *openssh-server*) disable_sshd_service ;; esac
    # shellcheck disable=SC2086  # several words
    apt-get install -q -y --no-install-recommends $missing
}

# The nodes of tests/lab/kubelets run these programs. They are only unpacked: an installation would start and enable
# containerd on this machine, replace its busybox, and could change the runtime and the network plugins of podman.
# The same is true for BIRD and the CNI plugins, which the slow tests start in their own namespaces, and for ufw.
unpack_node_packages() {
    case $what in
        lab) packages="busybox-static containerd containernetworking-plugins runc ufw" ;;
        slow) packages="bird2 containernetworking-plugins" ;;
        *) return 0 ;;
    esac
    [ "$(cat "$VENV/$what/.packages" 2>/dev/null)" != "$packages" ] || return 0
    say "unpacking Debian packages into $VENV/$what: $packages"
    has apt-get || die "apt-get does not exist, but the tests need Debian's packages"
    download=$(mktemp -d)
    # apt-get downloads as this user.
    chown _apt "$download" 2>/dev/null || true
    # shellcheck disable=SC2086  # several words
    (cd "$download" && { apt-get download -q $packages || { apt-get update -q && apt-get download -q $packages; }; })
    rm -rf "${VENV:?}/$what"
    for file in "$download"/*.deb; do dpkg-deb --extract "$file" "$VENV/$what"; done
    if [ "$what" = slow ]; then
        libraries=$(dpkg-deb -f "$download"/bird2_*.deb Depends)
        DEBIAN_FRONTEND=noninteractive apt-get satisfy -q -y --no-install-recommends "$libraries"
    fi
    rm -rf "$download"
    echo "$packages" >"$VENV/$what/.packages"
}

install_python_packages() {
    set -- "$top/requirements.txt"
    case $what in lint | test | slow | lab | vm) set -- "$@" "$top/tests/requirements.txt" ;; esac
    required=$(cat "$@")
    # The packages for the demo are a part of those for the tests, and so on.
    case $(cat "$stamp" 2>/dev/null) in "$required"*) return 0 ;; esac
    if [ ! -x "$VENV/bin/pip" ]; then
        "$PYTHON" -c 'import sys; sys.exit(sys.version_info < (3, 11))' ||
            die "$PYTHON is $("$PYTHON" -V 2>&1), but ansible-core requires 3.11 or newer on the controller." \
                "Select another one: make $what PYTHON=/path/to/python3.11"
        say "creating the virtual environment $VENV with $("$PYTHON" -V)"
        "$PYTHON" -m venv "$VENV"
        : >"$stamp"
    fi
    say "installing Python packages, see requirements.txt and tests/requirements.txt"
    for file; do set -- "$@" -r "$file"; shift; done
    # To compile all files would take half of the time, and most of them are never imported.
    "$VENV/bin/python" -m pip install --no-compile --quiet --disable-pip-version-check "$@"
    printf '%s\n' "$required" >"$stamp"
}

# Install the versions that belong to the installed ansible-core. The PyPI package ansible 12 contains those for
# ansible-core 2.19, ansible 13 those for 2.20, and so on.
install_collections() {
    case $what in demo | bench) return 0 ;; esac
    installed=$VENV/collections/.nodenet-collections
    core=$("$VENV/bin/python" -c 'from ansible.release import __version__; print(__version__.split(".")[1])')
    required=$(echo "# ansible-core 2.$core" && cat "$top/tests/requirements.yml")
    [ "$(cat "$installed" 2>/dev/null)" != "$required" ] || return 0
    say "installing collections, see tests/requirements.yml"
    download=$(mktemp -d)
    "$VENV/bin/python" -m pip download --quiet --disable-pip-version-check --no-deps --only-binary :all: \
        --dest "$download" "ansible==$((core - 7)).*"
    "$VENV/bin/python" "$top/tests/tools/unpack_collections.py" "$top/tests/requirements.yml" \
        "$download"/ansible-*.whl "$VENV/collections"
    rm -rf "$download"
    printf '%s\n' "$required" >"$installed"
}

# For tests/integration/change/playbooks/test_ansible_versions.py, so that the tests need no network access.
install_old_ansible() {
    [ "$what" = slow ] || return 0
    for version in 2.18 2.16; do "$VENV/bin/python" "$top/tests/tools/other_ansible.py" "$version" >/dev/null; done
}

# Ansible finds this checkout because of ANSIBLE_COLLECTIONS_PATH=$VENV/collections, Python because of the .pth file.
link_checkout() {
    link=$VENV/collections/ansible_collections/metal/nodenet
    if [ "$(readlink "$link" 2>/dev/null)" != "$top" ]; then
        mkdir -p "$(dirname "$link")"
        ln -sfn "$top" "$link"
    fi
    site=$("$VENV/bin/python" -c 'import sysconfig; print(sysconfig.get_path("purelib"))')
    # Another command of make may be reading it.
    [ "$(cat "$site/metal_nodenet.pth" 2>/dev/null)" = "$VENV/collections" ] ||
        echo "$VENV/collections" >"$site/metal_nodenet.pth"
}

case $what in
    clean) clean ;;
    demo | bench | lint | test | slow | lab | vm)
        install_debian_packages
        install_python_packages
        install_collections
        install_old_ansible
        unpack_node_packages
        link_checkout
        ;;
    *) die "unknown: $what" ;;
esac
