#!/bin/sh
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
# Starts or ends a routed pod on a test machine with systemd, as the kubelet and a runtime would. A start prints the name
# of its network namespace.
#
#   systemd_pod.sh cache NAMESPACE NAME IPV4 [IPV6]   only the cache of the CNI has its name, and it has no process
#   systemd_pod.sh logs NAMESPACE NAME IPV4 [IPV6]    only the kubelet's directory has it, and the cgroup of a process
#   systemd_pod.sh end NAMESPACE NAME                 the files stay
set -eu
namespace=$2 name=$3
uid=$(cat /proc/sys/kernel/random/uuid)
link=pod$(echo "$namespace/$name" | cksum | cut -d' ' -f1)

if [ "$1" = end ]; then
    sandbox=$(ip link show "$link" | sed -n "s/^ *alias //p")
    ! systemctl is-active --quiet "$sandbox" || systemctl stop "$sandbox"
    ip link del "$link"
    exec ip netns del "$sandbox"
fi

address=$4 ipv6=${5:-} sandbox=cni-$uid
echo "$sandbox"
mkdir -p /var/log/pods
[ "$1" != logs ] || mkdir -m 750 "/var/log/pods/${namespace}_${name}_$uid"
ip -batch - <<END
netns add $sandbox
link add $link address ee:ee:ee:ee:ee:ee up type veth peer name eth0 netns $sandbox
link set $link alias $sandbox
route add $address dev $link
${ipv6:+route add $ipv6 dev $link}
END
ip -n "$sandbox" -batch - <<END
link set eth0 up
address add $address dev eth0
route add default via 169.254.1.1 dev eth0 onlink
neighbour add 169.254.1.1 lladdr ee:ee:ee:ee:ee:ee dev eth0
${ipv6:+address add $ipv6 dev eth0 nodad
route add default via fe80::1 dev eth0
neighbour add fe80::1 lladdr ee:ee:ee:ee:ee:ee dev eth0}
END
if [ "$1" = logs ]; then
    # Like the pause container, it does not belong to root.
    exec systemd-run --quiet --unit="$sandbox" --slice="kubepods-pod$(echo "$uid" | tr - _).slice" --uid=nobody \
        --property="NetworkNamespacePath=/run/netns/$sandbox" /usr/bin/env sleep 3600
fi
umask 077
ips='{"address": "'$address'/32"}'
[ -z "$ipv6" ] || ips=$ips', {"address": "'$ipv6'/128"}'
mkdir -p /var/lib/cni/results
cat >"/var/lib/cni/results/test-$sandbox-eth0" <<END
{"kind": "cniCacheV1", "containerId": "$sandbox", "ifName": "eth0", "networkName": "test",
 "cniArgs": [["K8S_POD_NAMESPACE", "$namespace"], ["K8S_POD_NAME", "$name"], ["K8S_POD_UID", "$uid"]],
 "result": {"interfaces": [{"name": "eth0", "sandbox": "/run/netns/$sandbox"}], "ips": [$ips]}}
END
