# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure reading and auditing saved files: ``python tests/bench/files.py [SERVICES]``.

Each service has five endpoints. Each figure is the least CPU time of three new processes, without Python's start, and
the memory that the work adds.
"""

from __future__ import annotations

import gc
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    AuditRequest,
    audit_node,
    pack,
    unpack,
)
from ansible_collections.metal.nodenet.plugins.module_utils.files.content import read_text
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.desired import ipvs_ports
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.names import IPVS_SETS
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.service_ports import service_ports
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.ipvs import server_lines
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import table_text
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.iptables import read_iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.ipvs import read_ipvsadm
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.nftables import read_nftables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.chains import ipvs_chains
from clusters import cluster
from support.drivers.audits import alarms, audit_request
from support.generators.saved_forms import pack_files
from support.samples.builders import render

_HOOKS = {"filter": "INPUT FORWARD OUTPUT", "nat": "PREROUTING INPUT OUTPUT POSTROUTING", "mangle": ""}
_WORK = {
    "cluster.json": lambda path: load_cluster([path]), "cluster.yml": lambda path: load_cluster([path]),
    "pods.json": lambda path: load_cluster([path]), "pods.yml": lambda path: load_cluster([path]),
    "bundle.tar.gz": lambda path: load_cluster([path]),
    "iptables/node1.iptables-save": lambda path: read_iptables(read_text(path), []),
    "node1.nft": lambda path: read_nftables(read_text(path), []),
    "node1.nft.json": lambda path: read_nftables(read_text(path), []),
    "ipvs/node1.ipvsadm-save": lambda path: read_ipvsadm(read_text(path), []),
}


def _save(state):
    return "".join(line + "\n" for name, table in state.tables.items() for line in (
        f"*{name}", *(f":{one} ACCEPT [0:0]" for one in _HOOKS[name].split()),
        *(f":{one} - [0:0]" for one in table.chains), *(f"-A {one.parent} {one.rule}" for one in table.jumps),
        *(f"-A {chain.name} {rule}" for chain in table.chains.values() for rule in chain.rules), "COMMIT"))


def _pod(number):
    container = {"name": "web", "image": "example.org/web:1", "ports": [{"containerPort": 8080, "protocol": "TCP"}],
                 "env": [{"name": f"OPTION_{index}", "value": f"value-{number}-{index}"} for index in range(10)]}
    return {"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node1", "containers": [container]},
            "metadata": {"name": f"web-{number}", "namespace": "default", "labels": {"app": f"web-{number // 5}"}},
            "status": {"phase": "Running", "podIP": f"10.244.{number // 250}.{number % 250}", "conditions": [
                {"type": name, "status": "True"} for name in ("Initialized", "Ready", "PodScheduled")]}}


def _write(folder, services):
    items = cluster(services, 5)
    parsed = read_cluster(items, list(PROXY_VERSIONS.values())[-1])
    options = ProxyOptions(parsed.version, "node1", node_ips={"ipv4": "192.0.2.11"}, local_addresses=["192.0.2.11"])
    ports = list(ipvs_ports(service_ports(parsed, options, "ipv4"), options, "ipv4", "rr"))
    members = [one for port in ports for one in port.members]
    pods = {"kind": "List", "items": list(map(_pod, range(services * 3 // 2)))}
    place = {"family": "ip", "table": "t"}
    pack_files(folder / "bundle", {f"cluster-resources/{one['kind'].lower()}s/{at}.json": json.dumps([one])
                                   for at, one in enumerate(items[1:])}, ".tar.gz")
    pack_files(folder, {
        "cluster.json": json.dumps(items), "cluster.yml": yaml.dump(items, Dumper=yaml.CSafeDumper),
        "pods.json": json.dumps(pods, indent=4), "pods.yml": yaml.dump(pods, Dumper=yaml.CSafeDumper),
        "iptables/node1.iptables-save": _save(render(items, node_name="node1").state),
        "node1.nft": table_text("ip", "kube-proxy", desired_table(parsed, options, "ipv4")[0]),
        "node1.nft.json": json.dumps({"nftables": [{"table": {**place, "name": "t"}}, *(
            one for at in range(5 * services) for one in ({"chain": {**place, "name": f"c{at}"}}, {"rule": {
                **place, "chain": f"c{at}", "expr": [{"dnat": {"addr": "10.0.0.1", "port": 80}}]}}))]}),
        "ipvs/node1.iptables-save": _save(ipvs_chains(options, "ipv4", dict(members))),
        "ipvs/node1.ipvsadm-save": "\n".join(line for port in ports for pair in port.servers.items()
                                             for line in server_lines(*pair)),
        "ipvs/node1.ipset-save": "\n".join([*(f"create KUBE-{name} {one[0]}" for name, one in IPVS_SETS.items()),
                                            *(f"add KUBE-{name} {one}" for name, one in members)]),
        **{f"audit {mode}": pack(audit_request(items, saves=f"{folder}/{mode}/node1", families=["ipv4"]))
           for mode in ("iptables", "ipvs")}})


def _audit(path):
    result = audit_node(AuditRequest(*unpack(Path(path).read_text())))["modules"]["kube_nat_chains"]
    assert alarms(result) == {}, alarms(result)


def _measure(folder, name):
    def peak():
        return int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024

    gc.disable()
    memory, start = peak(), time.process_time()
    _WORK.get(name, _audit)(f"{folder}/{name}")
    return time.process_time() - start, peak() - memory, peak()


def main(services=10_000):
    with tempfile.TemporaryDirectory() as small, tempfile.TemporaryDirectory() as large:
        _write(Path(small), services // 10)
        _write(Path(large), services)
        print(f"{'input':<30}{'CPU s':>7}{'/tenth':>8}{'MiB added':>11}{'/tenth':>8}{'MiB in all':>12}")
        for name in (*_WORK, "audit iptables", "audit ipvs"):
            tenth, (seconds, added, total) = (min(
                json.loads(subprocess.check_output([sys.executable, __file__, folder, name])) for _run in range(3))
                for folder in (small, large))
            print(f"{name:<30}{seconds:7.2f}{seconds / tenth[0]:8.1f}{added:11.0f}{added / tenth[1]:8.1f}{total:12.0f}",
                  flush=True)


if __name__ == "__main__":
    if len(sys.argv) == 3:
        print(json.dumps(_measure(*sys.argv[1:])))
    else:
        main(*map(int, sys.argv[1:]))
