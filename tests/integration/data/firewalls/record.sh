#!/usr/bin/env bash
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
#
# Records the rules that Debian's firewalld and ufw write. Run it as root after "apt-get update".
# It installs nothing: each firewall runs in its own network, mount and PID namespaces, on overlays of /usr and /etc.
set -euo pipefail
cd "$(dirname "$0")"

start_firewalld() {
    sed -i "s/^FirewallBackend=.*/FirewallBackend=$1/" /etc/firewalld/firewalld.conf
    mkdir /run/dbus
    dbus-daemon --system --fork
    firewalld --nofork --nopid &
    timeout 120 sh -c 'until firewall-cmd -q --state; do sleep 1; done'
}

set_up() {
    local networks=(10.244.0.0/16 10.96.0.0/12 fd00:10:244::/48 fd00:10:96::/112) one
    local ports=(6443/tcp 10250/tcp 10256/tcp 8472/udp 30000-32767/tcp 30000-32767/udp)
    case $1 in
        firewalld-*-kubernetes)
            firewall-offline-cmd "${ports[@]/#/--add-port=}"
            firewall-offline-cmd --add-masquerade
            firewall-offline-cmd --zone=trusted "${networks[@]/#/--add-source=}" ;;
        firewalld-*-features)
            firewall-offline-cmd --new-ipset=blocked --type=hash:net
            firewall-offline-cmd --ipset=blocked --add-entry=203.0.113.0/25
            firewall-offline-cmd --zone=drop --add-source=ipset:blocked
            firewall-offline-cmd --zone=internal --add-interface=cni0
            firewall-offline-cmd --set-log-denied=unicast
            for one in --add-service=ftp --add-protocol=vrrp --add-source-port=67/udp \
                --add-icmp-block=echo-request --add-forward-port=port=81:proto=tcp:toport=8080 \
                --add-forward-port=port=82:proto=tcp:toport=8080:toaddr=10.244.1.5 \
                --add-rich-rule='rule family=ipv4 source address=192.0.2.0/24 service name=http log limit value=1/m accept' \
                --add-rich-rule='rule port port=83 protocol=tcp mark set=0x10/0xf0' \
                --add-rich-rule='rule family=ipv4 port port=84 protocol=tcp audit reject type=tcp-reset' \
                --add-rich-rule='rule tcp-mss-clamp value=pmtu'
            do firewall-offline-cmd --zone=public "$one"; done ;;
        ufw-kubernetes)
            for one in "${ports[@]}"; do ufw allow "${one/-/:}"; done
            for one in "${networks[@]}"; do ufw allow from "$one"; done
            ufw limit 22/tcp
            ufw default allow routed ;;
    esac
    case $1 in
        firewalld-nftables-*) start_firewalld nftables ;;
        firewalld-iptables-*) start_firewalld iptables ;;
        ufw-*) ufw --force enable ;;
    esac
}

record() {
    local name=$1 files=$2 folder
    for folder in run var/log; do mount -t tmpfs none "/$folder"; done
    for folder in usr etc; do
        mkdir "/run/$folder" "/run/$folder.work"
        mount -t overlay none "/$folder" \
            -o "lowerdir=$files/$folder:/$folder,upperdir=/run/$folder,workdir=/run/$folder.work"
    done
    # The installation scripts of the packages do this.
    cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw
    cp /usr/share/polkit-1/actions/org.fedoraproject.FirewallD1.{server.policy.choice,policy}
    ip link set lo up
    set_up "$name"
    if [[ $name == *-nftables-* ]]; then
        nft list ruleset > "$name.nft"
    else
        iptables-save | grep -v '^#' > "$name.v4.rules"
        ip6tables-save | grep -v '^#' > "$name.v6.rules"
    fi
}

files=$(mktemp -d)
trap 'rm -r "$files"' EXIT
(
    cd "$files"
    apt-get -s install --reinstall --no-install-recommends firewalld ufw | awk '/^Inst/ {print $2}' | xargs apt-get download
    for package in *.deb; do dpkg -x "$package" .; done
    if [[ -d lib ]]; then cp -a lib usr; fi
)
export -f record set_up start_firewalld
for name in {ufw,firewalld-nftables,firewalld-iptables}-{default,kubernetes} firewalld-nftables-features; do
    PATH=/usr/sbin:/usr/bin unshare --net --mount --pid --fork --mount-proc bash -euo pipefail -c "record $name $files"
done
