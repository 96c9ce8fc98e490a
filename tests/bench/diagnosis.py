# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure a node's audit with and without the diagnosis: ``python tests/bench/diagnosis.py [SERVICES]`` (as root).

Each service has five endpoints. The node has 110 pods with an interface and a policy chain each, as with Calico, routes
to the other pods, and a firewall. Each figure is the median of three new processes.
"""

from __future__ import annotations

import gc
import json
import resource
import statistics
import sys
import tempfile
import time
from pathlib import Path

from ansible_collections.metal.nodenet.plugins.module_utils.audit.comparison import Compared
from ansible_collections.metal.nodenet.plugins.module_utils.audit.diagnosed import diagnose_node

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.audit.comparison import Comparison
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import KUBE_NAT_CHAINS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from bench.clusters import cluster
from support.harness.node import node

_ROW = "{:<9} {:<7} {:>10} {:>10} {:>6} {:>10} {:>6} {:>5}"
_PODS = 110
_FIREWALL = """table inet firewall { chain forward { type filter hook forward priority 10; policy drop;
    ct state established,related accept; ct status dnat accept; ip saddr 10.128.0.0/9 accept; }; }"""


def add_pod_network(one, pods, remote_networks):
    """Give a node an uplink, local pods, routes to other pods, and a firewall that lets all of them pass."""
    one.add_interface("eth0", ["192.0.2.11/24"])
    one.exec("sysctl", "-w", "net.ipv4.ip_forward=1")
    one.exec("ip", "-batch", "-", text="".join([
        "route add default via 192.0.2.1\n", *(f"route add {network} via 192.0.2.12\n" for network in remote_networks),
        *(f"link add pod{at} up type veth peer name far{at}\nlink set far{at} up\nroute add {pod} dev pod{at}\n"
          for at, pod in enumerate(pods))]))
    one.exec("nft", "-f", "-", text=_FIREWALL)
    # Like Calico, dispatch by a prefix of the interface name first.
    groups = sorted({str(at)[0] for at in range(len(pods))})
    one.load("ipv4", "".join([
        "*filter\n", *(f":PODS-{digit} -\n-A FORWARD -o pod{digit}+ -j PODS-{digit}\n" for digit in groups),
        *(f":POLICY-{at} -\n-A PODS-{str(at)[0]} -o pod{at} -g POLICY-{at}\n"
          f"-A POLICY-{at} -p tcp --dport 22 -j DROP\n" for at in range(len(pods))), "COMMIT\n"]))


def main(services=10_000):
    objects = cluster(services, 5)
    endpoints = [one for item in objects for one in item.get("endpoints", ())]
    local = [one for one in endpoints if one["nodeName"] == "node1"]
    for one in local[_PODS:]:
        one["nodeName"] = "node2"
    print(_ROW.format("mode", "backend", "compare s", "diagnose s", "ratio", "total CPU", "ratio", "MiB"))
    for mode, backend in (("iptables", "nft"), ("iptables", "legacy"), ("nftables", "nft")):
        with node(backend) as host, tempfile.NamedTemporaryFile("w") as file:
            json.dump({"kind": "List", "items": objects}, file)
            file.flush()
            add_pod_network(host, [one["addresses"][0] for one in local[:_PODS]],
                            sorted({one["addresses"][0].rpartition(".")[0] + ".0/24" for one in endpoints}))
            options = {"cluster": file.name, "node_name": "node1", "layout": "1.37", "mode": mode, "backend": backend,
                       "detect_local": {"cidrs": ["10.128.0.0/9"]}}
            assert not host.module(**options).get("failed")
            runs = [json.loads(host.exec(sys.executable, __file__, json.dumps(options))) for _run in range(3)]
            compared, compared_cpu, total, cpu, memory = map(statistics.median, zip(*runs))
            print(_ROW.format(mode, backend, f"{compared:.2f}", f"{total - compared:.2f}", f"{total / compared:.2f}",
                              f"{cpu:.2f}", f"{cpu / compared_cpu:.2f}", f"{memory:.0f}"), flush=True)


def _audit(options):
    """Return seconds and CPU seconds after the comparison and after the diagnosis, and the peak memory."""
    def now():
        used = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
        return time.monotonic(), sum(one.ru_utime + one.ru_stime for one in used)

    gc.disable()
    start, state = now(), KernelState(read_only=True)
    params = ArgumentSpecValidator(**ARGUMENTS["kube_nat_chains"]).validate(options).validated_parameters
    comparison = Comparison(KUBE_NAT_CHAINS, KUBE_NAT_CHAINS.options.from_params(
        {**params, "cluster": options["cluster"]}, check_mode=True),
        json.loads(Path(options["cluster"]).read_text())["items"])
    (result, services), compared = comparison.compare(state), now()
    findings = diagnose_node(comparison, state, Compared(result, services))
    assert (result.changed, result.error, findings) == (False, "", [])
    return [*(value - first for moment in (compared, now()) for value, first in zip(moment, start)),
            int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024]


if __name__ == "__main__":
    if sys.argv[1:] and sys.argv[1].startswith("{"):
        print(json.dumps(_audit(json.loads(sys.argv[1]))))
    else:
        main(*map(int, sys.argv[1:]))
