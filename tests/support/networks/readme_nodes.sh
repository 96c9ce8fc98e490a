#!/usr/bin/env bash
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
# The nodes and the export of the README's example. The nodes are network namespaces.
for number in 1 2; do
  ip netns add "node$number"
  ip -n "node$number" link set lo up
  ip -n "node$number" link add eth0 up type veth peer name peer
  ip -n "node$number" link set peer up
  ip -n "node$number" addr add "192.0.2.1$number/24" dev eth0
  ip -n "node$number" route add default via 192.0.2.1
  ip netns exec "node$number" sysctl -qw net.ipv4.ip_forward=1
done
# These variables stand for SSH and for the host names.
ansible-playbook() {
  if [[ $* == *metal.nodenet.export* ]]; then
    command ansible-playbook "$@" -e nodenet_cluster_file="$HOME/cluster"
  else
    command ansible-playbook "$@" -i ~/simulated.yml
  fi
}
export ANSIBLE_GATHERING=explicit
printf 'all:\n  vars:\n' >~/simulated.yml
sed 's/^/    /' >>~/simulated.yml <<'END'
ansible_connection: metal.nodenet.netns
ansible_python_interpreter: "{{ ansible_playbook_python }}"
ansible_become: false
ansible_pipelining: true
node_name: "{{ inventory_hostname }}"
node_state_dir: "/run/nodenet-{{ inventory_hostname }}"
node_prerequisites: false
node_families: [ipv4]
persistence_units: never
END
# The cluster has one file for each Node and Service. They stand for its API.
mkdir ~/cluster
kubectl() { cat ~/cluster/*; }
add_node() {
  cat >~/cluster/"node$1.json" <<END
{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node$1"}, "spec": {"podCIDR": "10.244.$1.0/24"}}
END
}
add_service() {
  cat >~/cluster/"$2.json" <<END
{"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "$1", "name": "$2"},
 "spec": {"clusterIP": "10.96.0.$3", "ports": [{"name": "http", "port": 80}]}}
{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
 "metadata": {"namespace": "$1", "name": "$2", "labels": {"kubernetes.io/service-name": "$2"}},
 "ports": [{"name": "http", "port": 8080}], "endpoints": [{"addresses": ["10.244.1.$3"]}]}
END
}
add_node 1
add_node 2
add_service kube-system kube-dns 53
add_service default web 80
add_service default old 81
# The README names a pod, so each node gets its own /var/lib and /var/log. The shell is the client, the router and the
# guide's server.
prepare_readme() {
  ip netns add smtp
  ip -n node1 link add smtp up type veth peer name eth0 netns smtp
  ip -n node1 route add 10.244.1.30 dev smtp
  ip -n smtp addr add 10.244.1.30/32 dev eth0
  ip -n smtp link set eth0 up
  ip -n smtp route add default via 192.0.2.11 dev eth0 onlink
  ip netns exec smtp nc -dlk 25 &
  ip link add lan up type bridge
  ip addr add 192.0.2.1/24 dev lan
  ip addr add 192.0.2.50/24 dev lan
  nc -dlk 8080 &
  for name in node1 node2; do
    ip -n "$name" link set peer netns $$
    ip link set peer name "$name" master lan up
    mkdir -p "/run/disk-$name"/{pods,cni/results}
    cat >~/"python-$name" <<END
#!/bin/sh
exec unshare --mount sh -ec 'mount --bind /run/disk-$name /var/lib; mount --bind /var/lib /var/log
  exec "\$0" "\$@"' $(command -v python) "\$@"
END
    chmod +x ~/"python-$name"
  done
  cat >/run/disk-node1/cni/results/smtp <<END
{"containerId": "smtp", "ifName": "eth0", "netns": "/run/netns/smtp", "result": {"ips": [{"address": "10.244.1.30/32"}]},
 "cniArgs": [["K8S_POD_NAMESPACE", "mail"], ["K8S_POD_NAME", "smtp-0"]]}
END
  sed -i "s|{{ ansible_playbook_python }}|$HOME/python-{{ inventory_hostname }}|" ~/simulated.yml
  # The rules that kube-proxy would have.
  kubectl >~/objects.json
  ansible all -i node1,node2 -i ~/simulated.yml -m metal.nodenet.kube_nat_chains \
    -a "cluster=$HOME/objects.json node_name={{ node_name }} families=ipv4"
}
