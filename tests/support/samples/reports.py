# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recorded module results, for tests of the reports."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import (
    endpoint_chain,
    port_hash,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.diff_entry import (
    DIFF_INDEX,
    DiffEntry,
    Section,
    changed_names,
)

#: What ``build_service`` returns: the sections of a diff, and the changes for connections.
Part = tuple[list[Section], list[dict[str, Any]]]


def record(folder: Path, host: str, module: str = "kube_nat_chains", **result: Any) -> None:
    """Write the result of a module on a host, as the action plugin of the modules does."""
    (folder / host).mkdir(parents=True, exist_ok=True)
    whole = {"changed": False, "plan": {}, "plan_sha256": "", **result}
    (folder / host / f"{module}.json").write_text(json.dumps(whole))


def diff_fields(*entries: DiffEntry) -> dict[str, Any]:
    """Return the fields of a result that has this diff."""
    return {"diff": [entry.to_json() for entry in entries], DIFF_INDEX: [entry.index_json() for entry in entries]}


def build_service(name: str, address: str, before: Sequence[str], after: Sequence[str],
                  sources: Iterable[str] = ("pods", "this node")) -> Part:
    """Return a change of the endpoints of a service port."""
    old, new = (_rules(name, side) for side in (before, after))
    sections = [Section(chain, old.get((chain, title), []), new.get((chain, title), []), title)
                for chain, title in sorted({**old, **new}) if old.get((chain, title)) != new.get((chain, title))]
    outcomes = [_outcomes(name, side) for side in (before, after)]
    effect = "endpoints" if before and after else "delivered" if after else "rejected"
    changes = [{"service": name, "protocol": "tcp", "destination": address, "source": source, "effects": [effect],
                "before": outcomes[0], "after": outcomes[1], "subject": name, "loss": effect == "rejected",
                "text": f"{name} {address} from {source}: {_text(outcomes[0])} → {_text(outcomes[1])}"}
               for source in sources]
    return sections, changes


def build_result(*parts: Part, **fields: Any) -> dict[str, Any]:
    """Return the result of a module that makes these changes."""
    sections = [section for part in parts for section in part[0]]
    changes = [change for part in parts for change in part[1]]
    effects = [effect for change in changes for effect in change["effects"]]
    rules = {"removed": sum(len(section.before) for section in sections),
             "added": sum(len(section.after) for section in sections)}
    return {"changed": True, "plan": {"rules": {**rules, "changed": 0}}, "plan_sha256": "a1",
            **diff_fields(DiffEntry("ipv4 nat", sections, changed_names(sections))),
            "traffic": {"count": len(changes), "effects": {effect: effects.count(effect) for effect in effects},
                        "changes": changes}, **fields}


def _rules(name: str, endpoints: Sequence[str]) -> dict[tuple[str, str], list[str]]:
    """Return the rules of a service port by name and title of their chain."""
    if not endpoints:
        return {}
    port_chain = f"KUBE-SVC-{port_hash(name, 'tcp')}"
    chains = {(port_chain, f"{name} (tcp)"): list[str]()}
    for number, endpoint in enumerate(endpoints):
        chain = endpoint_chain(name, "tcp", endpoint)
        left = len(endpoints) - number
        share = f" -m statistic --mode random --probability {1 / left:.11f}" if left > 1 else ""
        chains[port_chain, f"{name} (tcp)"].append(
            f'-A {port_chain} -m comment --comment "{name} -> {endpoint}"{share} -j {chain}')
        chains[chain, f"{name} (tcp) -> {endpoint}"] = [
            f'-A {chain} -s {endpoint.rpartition(":")[0]}/32 -m comment --comment "{name}" -j KUBE-MARK-MASQ',
            f'-A {chain} -p tcp -m comment --comment "{name}" -m tcp -j DNAT --to-destination {endpoint}']
    return chains


def _outcomes(name: str, endpoints: Sequence[str]) -> list[dict[str, Any]]:
    if not endpoints:
        return [{"result": "rejected", "percent": 100.0, "masqueraded": False, "chains": ["KUBE-SERVICES"]}]
    return [{"result": "delivered", "endpoint": endpoint, "percent": round(100 / len(endpoints), 1),
             "masqueraded": False, "chains": ["KUBE-SERVICES", f"KUBE-SVC-{port_hash(name, 'tcp')}",
                                              endpoint_chain(name, "tcp", endpoint)]} for endpoint in endpoints]


def _text(outcomes: Iterable[dict[str, Any]]) -> str:
    return ", ".join(f"{outcome.get('endpoint') or outcome['result']} {outcome['percent']:.0f} %"
                     for outcome in outcomes)


def junit_outcomes(content: bytes) -> dict[str, str]:
    """Return ``passed``, ``skipped``, ``failure`` or ``error`` by host. The totals must agree with the cases."""
    (suite,) = ElementTree.fromstring(content)
    outcomes = {case.attrib["name"]: next((child.tag for child in case if child.tag != "system-out"), "passed")
                for case in suite.iter("testcase")}
    counts = Counter(outcomes.values())
    assert [int(suite.attrib[name]) for name in ("tests", "failures", "errors", "skipped")] == [
        len(outcomes), counts["failure"], counts["error"], counts["skipped"]]
    return outcomes
