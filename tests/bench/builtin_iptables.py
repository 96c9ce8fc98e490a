# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compare the modules with a loop of ``ansible.builtin.iptables``: ``python tests/bench/builtin_iptables.py [ROUNDS]``.

Both write 50 floating IPs and one pool to a new node, and then run again without a change. A floating IP has two rules
in both: one for its connections, and one for its pod's connections to itself. The figures are medians, with pipelining.
Needs root.
"""

from __future__ import annotations

import os
import re
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.harness.fleet import Fleet
from support.harness.node import node

_POOL = "10.244.0.0/16"
_MAPPINGS = [{"external": f"203.0.113.{number}", "internal": f"10.244.1.{number}"} for number in range(1, 51)]
_OWN = {"state_dir": "{{ node_state_dir }}", "families": ["ipv4"]}


def _rule(loop: object = None, **rule: object) -> dict[str, object]:
    return {"ansible.builtin.iptables": {"table": "nat", **rule}, **({"loop": loop} if loop else {})}


_TASKS = {
    "metal.nodenet": [{"metal.nodenet.calico_masq": {"pools": [{"cidr": _POOL, "masquerade": True}], **_OWN}},
                      {"metal.nodenet.floating_ip": {"mappings": _MAPPINGS, **_OWN}}],
    "ansible.builtin.iptables": [
        _rule(chain="FLOATING", chain_management=True),
        _rule(["PREROUTING", "OUTPUT"], chain="{{ item }}", jump="FLOATING"),
        _rule(_MAPPINGS, chain="FLOATING", destination="{{ item.external }}", jump="DNAT",
              to_destination="{{ item.internal }}"),
        _rule(_MAPPINGS, chain="POSTROUTING", source="{{ item.internal }}", destination="{{ item.internal }}",
              jump="SNAT", to_source="{{ item.external }}"),
        _rule(chain="POSTROUTING", source=_POOL, destination=f"!{_POOL}", jump="MASQUERADE")]}
_RUNS = ("first run", "no change")


def main(rounds: str = "3") -> None:
    times: dict[tuple[str, str], list[tuple[float, float]]] = {}
    for _round in range(int(rounds)):
        for name, tasks in _TASKS.items():
            with tempfile.TemporaryDirectory() as folder, node() as host:
                fleet = Fleet(Path(folder), {"node1": host})
                fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": tasks}])
                for run in _RUNS:
                    times.setdefault((name, run), []).append(_measure(folder, changes=run == _RUNS[0]))
                rules = host.save("ipv4")
                assert [rules.count(f"-j {target}") for target in ("DNAT", "SNAT", "MASQUERADE")] == [50, 50, 1], rules
    print(f"{'tasks':<26}{'run':<11}{'seconds':>8}{'CPU':>7}")
    for (name, run), measured in times.items():
        seconds, cpu = map(median, zip(*measured))
        print(f"{name:<26}{run:<11}{seconds:>8.1f}{cpu:>7.1f}")


def _measure(folder: str, changes: bool) -> tuple[float, float]:
    """Return the seconds, and the CPU seconds of controller and node."""
    started, before = time.monotonic(), _cpu()
    output = subprocess.run(["ansible-playbook", "-i", "inventory.yml", "site.yml"], cwd=folder, text=True, check=True,
                            env={**os.environ, "ANSIBLE_PIPELINING": "True"}, stdin=subprocess.DEVNULL,
                            capture_output=True, timeout=900).stdout
    assert bool(re.search(r" changed=[1-9]", output)) == changes, output
    return time.monotonic() - started, _cpu() - before


def _cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


if __name__ == "__main__":
    main(*sys.argv[1:])
