# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Fails a step whose playbook has flushed the rules of kube-proxy, or those of the collection."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence

from ....module_utils.messages import first_names
from ..containers import Containers, on_each
from ..failure import Failure, StepFailed
from ..kept_proxy import Canaries
from ..review import changing_tasks
from ..settings import ScenarioError, Settings

_OWN_CHAINS = ("Let the firewall replace only its own rules: use iptables-restore --noflush with chains of its own, or "
               "a table of its own without nft flush ruleset")
_FIREWALL_FIRST = "run the firewall first, then meta: flush_handlers, and metal.nodenet last"


def add_canaries(containers: Containers, canaries: Mapping[str, Canaries]) -> None:
    """Give them to their Nodes, as far as these lack them."""
    on_each(canaries, lambda node: containers.run(node, "sh", "-ec", canaries[node].add))


def missing_canaries(containers: Containers, canaries: Mapping[str, Canaries]) -> dict[str, list[str]]:
    """Return the places that are flushed, for each Node that has any."""
    places = on_each(canaries, lambda node: containers.run(node, "sh", "-c", canaries[node].check).splitlines())
    return {node: flushed for node, flushed in places.items() if flushed}


def refuse_flushed_proxy(missing: Mapping[str, Sequence[str]], output: str, settings: Settings) -> None:
    """``missing``: the places by host. ``output``: that of the playbook, which tells whom to suspect."""
    if hosts := [host for host in missing if not settings.skips(f"{host}: flush")]:
        tasks = changing_tasks(output.splitlines())
        suspects = f" These tasks have changed something: {first_names(tasks, 10)}." if tasks else ""
        raise StepFailed(Failure(
            f"the playbook has flushed rules of kube-proxy, on {first_names(hosts)}: "
            f"{first_names(missing[hosts[0]], 4)}.{suspects} Services fail until kube-proxy restores them, which can "
            "take an hour, wherever the firewall is in the playbook",
            [_OWN_CHAINS, f"If these nodes have no kube-proxy, set node_kube_nat: true, and {_FIREWALL_FIRST}",
             'If the playbook restarts kube-proxy afterwards, add "*: flush" to skip in settings.yml']))


def refuse_flushed_rules(containers: Containers, nodes: Mapping[str, str], output: str,
                         show: Callable[[str], None]) -> None:
    """``nodes``: the Node of each host."""
    def flushed(host: str) -> list[str]:
        try:
            return list(containers.ask(nodes[host], "flushed"))
        except ScenarioError as error:
            # Nothing heals a container, so the steps idempotence and verify still fail after a flush.
            show(f"WARNING: whether the playbook has flushed rules on {host} is unknown: {error}")
            return []

    if missing := {host: texts for host, texts in on_each(nodes, flushed).items() if texts}:
        handlers = re.findall(r"(?m)^RUNNING HANDLER \[(.*)\]", output.rpartition("TASK [metal.nodenet.")[2])
        suspects = f" These handlers ran afterwards: {first_names(handlers)}." if handlers else ""
        raise StepFailed(Failure(
            f"the playbook has flushed rules after metal.nodenet wrote them, on {first_names(list(missing))}. Missing: "
            f"{first_names(next(iter(missing.values())), 2)}.{suspects} Connections fail until the rules are restored",
            [_FIREWALL_FIRST.capitalize()]))
