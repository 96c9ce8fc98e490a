# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The export and the variables of a user whose nodes keep kube-proxy, and get only Calico's rules."""

from __future__ import annotations

from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, running_pod, service

FLOATING_IP, LOAD_BALANCER_IP = "198.51.100.10", "198.51.100.80"
ITEMS = [
    *({**kubernetes_node(f"node{number}", addresses=[{"type": "InternalIP", "address": f"192.0.2.1{number}"}]),
       "spec": {"podCIDRs": [f"10.244.{number}.0/24"]}} for number in (1, 2)),
    service("kube-dns", "kube-system", [{"name": "dns", "port": 53, "protocol": "UDP"}]),
    endpoint_slice(endpoint("10.244.1.5", node="node1"), name="kube-dns", service_name="kube-dns",
                   namespace="kube-system", port=53, port_name="dns", protocol="UDP"),
    service(ports=[{"name": "http", "port": 80, "nodePort": 30080}], lb=[LOAD_BALANCER_IP], clusterIP="10.96.0.20"),
    endpoint_slice(endpoint("10.244.1.10", node="node1")),
    running_pod("kube-system/coredns-0", "node1", "10.244.1.5"), running_pod("default/web-0", "node1", "10.244.1.10"),
    running_pod("mail/smtp-0", "node2", "10.244.2.25")]
VARIABLES = {
    "node_cluster": "cluster.json", "node_kube_nat": False, "node_calico_nat": True,
    "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}],
    "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"],
    "calico_nat_floating_ip_mappings": [{"external": FLOATING_IP, "endpoint": "mail/smtp-0"}],
    "nodenet_dir": "reports", "node_refuse": ["losses"], "node_probe_expectations": True,
    "node_expect": [{"from": "pods", "to": "kube-system/kube-dns"},
                    {"from": "pods", "to": "outside", "masqueraded": True}]}
