# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the rule for null with changed inline EndpointSlices: ``python tests/bench/blanks.py``. Needs root.

A node gets the rules of all Services. Then each pod moves, and a field of each slice becomes null, which changes no
rule. The figure is the CPU time to find these nulls, plus that of ``kube_nat_chains`` in check mode. The exit code is 1
if ten times the slices take more than twelve times as long.
"""

from __future__ import annotations

import json
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables, task_options
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

_SIZES, _LARGEST_RATIO = (200, 2_000), 12


def _arguments(count: int, pod_network: str, protocol: str | None) -> dict[str, Any]:
    hosts = {f"svc-{index}": f"{index // 250}.{index % 250 + 1}" for index in range(count)}
    return {"families": ["ipv4"], "state_dir": "/nonexistent/blanks", "node_name": "node1",
            "services": [service(name, clusterIP=f"10.96.{host}", ports=[{"port": 80}])
                         for name, host in hosts.items()],
            "endpoint_slices": [{**endpoint_slice(f"{pod_network}.{host}", name=name, service_name=name),
                                 "ports": [{"name": "", "port": 8080, "protocol": protocol}]}
                                for name, host in hosts.items()]}


def _cpu_seconds(host: Any, arguments: dict[str, Any], check: bool) -> float:
    started = time.process_time()
    options = task_options("kube_nat_chains", arguments, Variables({}, Templar(None))).values
    on_controller = time.process_time() - started
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({**options, "_ansible_check_mode": check}, file)
        file.flush()
        run = json.loads(host.exec(sys.executable, str(Path(__file__).with_name("measure_run.py")), file.name))
    return on_controller + run["cpu"]


def main() -> int:
    seconds = []
    for count in _SIZES:
        with node() as host:
            host.add_interface("eth0", ["192.0.2.11/24"])
            _cpu_seconds(host, _arguments(count, "10.244", "TCP"), check=False)
            seconds.append(_cpu_seconds(host, _arguments(count, "10.245", None), check=True))
        print(f"{count:>5} changed slices: {seconds[-1]:.2f} CPU seconds", flush=True)
    ratio = seconds[1] / seconds[0]
    print(f"ratio: {ratio:.1f}, at most {_LARGEST_RATIO}")
    return int(ratio > _LARGEST_RATIO)


if __name__ == "__main__":
    sys.exit(main())
