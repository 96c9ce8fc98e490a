# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compare the duration of a preview of one manifest with that of a plan: ``python tests/bench/preview.py``.

The node has the rules for the cluster. One plan is for the cluster as it is, and one for it with the same change.
Exits with 1 if the preview takes more than 1.5 times the CPU time of the faster plan, or shows another Service.

``--documents`` compares two previews with a base instead: of 200 and of 2,000 documents, of which one differs. The
cluster is the same for both. The limit is 1.5 again.
"""

from __future__ import annotations

import argparse
import copy
import json
import re
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median

import yaml

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.clusters import cluster
from support.harness.node import node
from support.harness.playbooks import write_inventory

_MOST = 1.5
_CHANGED = "svc-5"
_DOCUMENTS = (200, 2000)


def _plan(folder: Path, playbook: str, *variables: str) -> tuple[float, float]:
    """Return the CPU time of the controller and the node, and the elapsed time."""
    def cpu() -> float:
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    used, started = cpu(), time.monotonic()
    subprocess.run(["ansible-playbook", "-i", "inventory.yml", f"metal.nodenet.{playbook}",
                    *(f"-e{variable}" for variable in variables)], cwd=folder, check=True, stdin=subprocess.DEVNULL,
                   capture_output=True)
    return cpu() - used, time.monotonic() - started


def _write_input(folder: Path, services: int, endpoints: int) -> None:
    items = cluster(services, endpoints)
    (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    at = next(at for at, item in enumerate(items) if item["metadata"]["name"] == _CHANGED)
    items[at] = copy.deepcopy(items[at])
    items[at]["spec"]["sessionAffinity"] = "ClientIP"
    (folder / "changed.json").write_text(json.dumps({"kind": "List", "items": items}))
    (folder / "manifest.json").write_text(json.dumps(items[at]))


def _application(service: dict) -> list[dict]:
    """Return the four documents that a chart has for a Service of the cluster."""
    name = service["metadata"]["name"]
    labels = {"app.kubernetes.io/name": name, "app.kubernetes.io/instance": "main"}
    metadata = {"name": name, "namespace": service["metadata"]["namespace"],
                "labels": {**labels, "app.kubernetes.io/version": "1.0", "helm.sh/chart": f"{name}-1.0"}}
    container = {"name": "main", "image": f"registry.example/{name}:1.0", "envFrom": [{"configMapRef": {"name": name}}],
                 "ports": [{"name": "http", "containerPort": 8080}],
                 "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
                 "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"memory": "128Mi"}}}
    template = {"metadata": {"labels": labels}, "spec": {"serviceAccountName": name, "containers": [container]}}
    return json.loads(json.dumps([
        {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service["spec"]},
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"LOG_LEVEL": "info", "NAME": name}},
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata,
         "spec": {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}}]))


def _compare_documents(rounds: int) -> int:
    items = cluster(max(_DOCUMENTS) // 4, 2)
    documents = [document for item in items if item["kind"] == "Service" for document in _application(item)]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
        (folder / "inventory.yml").write_text(yaml.safe_dump({"all": {"hosts": {"node1": None}, "vars": {
            "nodenet_access": "none", "nodenet_cluster_file": "cluster.json"}}}))
        for side in ("base", "head"):
            for count in _DOCUMENTS:
                (folder / f"{side}-{count}.yml").write_text(yaml.safe_dump_all(documents[:count]))
            changed = next(item for item in documents if item["metadata"]["name"] == _CHANGED)
            changed["spec"]["sessionAffinity"] = "ClientIP"
        cases = [f"nodenet_proposed=head-{count}.yml nodenet_proposed_base=base-{count}.yml" for count in _DOCUMENTS]
        seconds = [[_plan(folder, "plan", variables)[0] for variables in cases] for _round in range(rounds)]
        shown = _shown_services(folder)
    few, many = map(median, zip(*seconds))
    print(f"{_DOCUMENTS[0]} documents: CPU {few:.2f} s. {_DOCUMENTS[1]} documents: CPU {many:.2f} s, {many / few:.2f} "
          f"times as much. It shows: {', '.join(sorted(shown))}")
    return 0 if many / few <= _MOST and shown == {_CHANGED} else 1


def _shown_services(folder: Path) -> set[str]:
    return set(re.findall(r"\bsvc-\d+", (folder / ".nodenet/plan.md").read_text()))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--services", type=int, default=10000)
    parser.add_argument("--endpoints", type=int, default=2)
    parser.add_argument("--mode", choices=["iptables", "nftables"], default="iptables")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--documents", action="store_true")
    arguments = parser.parse_args()
    if arguments.documents:
        return _compare_documents(arguments.rounds)
    cases = {"plan, no change": "nodenet_cluster_file=cluster.json",
             "plan, same change": "nodenet_cluster_file=changed.json", "preview": "nodenet_proposed=manifest.json"}
    with node() as host, tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        _write_input(folder, arguments.services, arguments.endpoints)
        write_inventory(folder, {"node1": host}, node_name="node1", node_families=["ipv4"], ansible_become=False,
                        ansible_pipelining=True, kube_nat_mode=arguments.mode, node_prerequisites=False,
                        node_persistence=False, nodenet_commit_confirm=False, nodenet_node_timeout=3600,
                        nodenet_cluster_file="cluster.json")
        _plan(folder, "apply")
        rounds = [[_plan(folder, "plan", variable) for variable in cases.values()]
                  for _round in range(arguments.rounds)]
        shown = _shown_services(folder)
    medians = [list(map(median, zip(*times))) for times in zip(*rounds)]
    print(f"{arguments.services} services, {arguments.endpoints} endpoints each, {arguments.mode} mode")
    for case, (cpu, elapsed) in zip(cases, medians):
        print(f"{case:<18} CPU {cpu:6.2f} s  elapsed {elapsed:6.2f} s")
    ratio = medians[-1][0] / min(cpu for cpu, _elapsed in medians[:-1])
    print(f"The preview takes {ratio:.2f} times the CPU time of the faster plan. It shows: {', '.join(sorted(shown))}")
    return 0 if ratio <= _MOST and shown == {_CHANGED} else 1


if __name__ == "__main__":
    sys.exit(main())
