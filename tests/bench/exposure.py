# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the table of the ways in: ``python tests/bench/exposure.py [share] [growth]`` (as root).

``share`` runs the playbook verify for 30 hosts with 100 Services, as ``verify.py`` does. Each Service has 5 endpoints
and a node port, and every fifth a load balancer. The table's part is what it adds to the module in a new process, for
each host, and what the controller needs for its rows. ``growth`` computes the table alone for more and more Services.
All figures are CPU time. The exit code is 1 if the table adds more than a fifth, or if its cost is not linear.
"""

from __future__ import annotations

import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from datetime import datetime, timezone
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from ansible_collections.metal.nodenet.plugins.module_utils.audit.exposure import exposed_ports
from ansible_collections.metal.nodenet.plugins.module_utils.commands import node_audit
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState, capture
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_file import audit_data, merge_audits
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.exposure import way_lines
from bench.diagnosis import add_pod_network
from bench.verify import add_peers, measure
from support.drivers.audits import audit_request
from support.harness.fleet import Fleet, cluster
from support.harness.node import node

_HOSTS, _SERVICES, _MOST_SHARE = 30, 100, 0.2
#: The cost of one way in the largest cluster, divided by that in the smallest.
_MOST_GROWTH = 1.5
_AUDIT = f"import gc, sys; gc.disable(); from {node_audit.__name__} import respond; respond(sys.stdin.read())"


def main(*parts):
    results = [{"share": _share, "growth": _growth}[part]() for part in parts or ("share", "growth")]
    return 0 if all(results) else 1


def _objects(services):
    objects = cluster([f"10.244.1.{number}" for number in range(5, 10)], services=services, nodes=())
    for at, item in enumerate(item for item in objects["items"] if item["kind"] == "Service"):
        item["spec"]["type"] = "NodePort" if at % 5 else "LoadBalancer"
        item["spec"]["ports"][0]["nodePort"] = 30000 + at
        if not at % 5:
            item["status"]["loadBalancer"]["ingress"] = [{"ip": f"198.18.{at // 250}.{at % 250 + 1}"}]
    return objects


def _share():
    hosts, objects = [f"node{number}" for number in range(1, _HOSTS + 1)], _objects(_SERVICES)
    with node() as host, tempfile.TemporaryDirectory() as folder:
        add_pod_network(host, ["10.244.1.5", "10.244.1.6"], ["10.244.0.0/16"])
        objects["items"] += add_peers(host, hosts)
        fleet = Fleet(Path(folder), dict.fromkeys(hosts, host), node_name="{{ inventory_hostname }}",
                      nodenet_cluster_file="cluster.json", node_calico_nat=True)
        fleet.role("node", "--limit=node1", node_prerequisites=False, node_persistence=False,
                   nodenet_commit_confirm=False, node_cluster=str(fleet.write("cluster.json", objects))).ok()
        whole = measure(folder, "metal.nodenet.verify")[1]
        rows = fleet.read(".nodenet/verify.json")["exposure"]
        assert len(rows) > _HOSTS * _SERVICES and all(row["open_to"] is not None for row in rows), rows[:3]
        request = audit_request(objects["items"])
        without, with_table = map(min, zip(*([_module_seconds(host, request._replace(with_exposure=wanted))
                                              for wanted in (False, True)] for _round in range(4))))
        table = _HOSTS * (with_table - without) + _controller_seconds(f"{folder}/.nodenet/verify.json", hosts)
    share = table / (whole - table)
    print(f"{_HOSTS} hosts, {len(rows)} rows: the audit takes {whole:.1f} s, of which the table takes {table:.1f} s. "
          f"It adds {share:.0%}", flush=True)
    return share <= _MOST_SHARE


def _module_seconds(host, request):
    def used():
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    started = used()
    subprocess.run(["ip", "netns", "exec", host.name, sys.executable, "-c", _AUDIT], input=node_audit.pack(request),
                   text=True, check=True, env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})
    return used() - started


def _controller_seconds(path, hosts):
    """Return the time to read the rows, and to write them as JSON, as statistics, and as two tables."""
    started = time.process_time()
    audit, _about = merge_audits([path], hosts)
    data = audit_data(audit, {"created": datetime.now(timezone.utc).isoformat()})
    assert json.dumps(data, indent=1) and node_audit.pack(data) and way_lines(audit) and way_lines(audit)
    return time.process_time() - started


def _growth():
    is_linear = True
    for mode in ("iptables", "nftables"):
        costs = [_cost_of_way(mode, services) for services in (100, 800)]
        is_linear &= costs[1] <= _MOST_GROWTH * costs[0]
    return is_linear


def _cost_of_way(mode, services):
    items = _objects(services)["items"]
    with node(mode=mode) as host:
        add_pod_network(host, ["10.244.1.5", "10.244.1.6"], ["10.244.0.0/16"])
        result = host.module(**host.options, services=[item for item in items if item["kind"] == "Service"],
                             endpoint_slices=[item for item in items if item["kind"] == "EndpointSlice"])
        assert not result.get("failed"), result["msg"]
        state = CapturedState(json.loads(json.dumps(host._in_namespace(
            lambda: capture(KernelState(read_only=True), node_audit.MORE_PARTS)))))
    comparisons = audit_request(items).comparisons()
    started = time.process_time()
    rows = exposed_ports(state, comparisons)
    seconds = time.process_time() - started
    assert len(rows) > services and all(row.open_to is not None for row in rows), rows[:3]
    print(f"{mode}, {len(rows)} rows: {seconds:.2f} s, {1000 * seconds / len(rows):.2f} ms for each", flush=True)
    return seconds / len(rows)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
