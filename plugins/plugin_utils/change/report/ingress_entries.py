# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary for ``node_ingress``. Each node has judged its edits, see ``ingress/edits.py``."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from ....module_utils.harms.harm import Harm, HarmKind
from ....module_utils.messages import first_names
from ...common.report.host_ranges import compact_hosts
from .causes import HostEdits
from .entries import ADDED, CHANGED, REMOVED, EffectLine, Entry, EntryKind

#: The kinds of harms that stand below these entries.
OF_INGRESS = (HarmKind.OPENED, HarmKind.KEPT_OUT)
_SIGNS = {"added": ADDED, "removed": REMOVED}
_REPAIRED = "repaired"


def ingress_entries(hosts: Mapping[str, HostEdits]) -> Iterator[Entry]:
    """Yield one entry for each edit that is alike on some hosts."""
    alike: dict[tuple[str, str, str, tuple[EffectLine, ...]], list[str]] = defaultdict(list)
    for host, module in ((host, module) for host, own in hosts.items() for module in own.changing):
        harms = defaultdict(list)
        for harm in (harm for harm in module.harms if harm.kind in OF_INGRESS):
            harms[harm.subject].append(_line_of(harm))
        for edit in module.ingress_edits:
            lines = (*harms.pop(edit["entry"], ()), *map(EffectLine, edit["effects"]))
            alike[edit["entry"], edit["kind"], edit["change"], lines].append(host)
        for name, of_harms in harms.items():
            alike[name, "", "not edited", tuple(of_harms)].append(host)
    for (name, kind, change, lines), its_hosts in alike.items():
        yield Entry(EntryKind.DRIFT if kind == _REPAIRED else EntryKind.INGRESS, f"{EntryKind.INGRESS.value} {name}",
                    its_hosts, change, _SIGNS.get(kind, CHANGED), lines, is_loss=any(line.is_loss for line in lines),
                    names=[name], subjects=[name])


def _line_of(harm: Harm) -> EffectLine:
    return EffectLine(harm.text, harm.is_certain)


def joining_entries(hosts: Mapping[str, HostEdits]) -> Iterator[Entry]:
    """Yield an entry for the new nodes that some hosts keep out until they are written."""
    owners = {address: host for host, own in hosts.items() for address in own.addresses}
    closed: dict[str, dict[str, None]] = defaultdict(dict)
    for host, module in ((host, module) for host, own in hosts.items() for module in own.changing):
        for address in module.joining_nodes:
            closed[owners.get(address, address)][host] = None
    alike: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for node, closed_hosts in closed.items():
        alike[tuple(closed_hosts)].append(node)
    for to_write, nodes in alike.items():
        they = "they can join" if nodes[1:] else "it can join"
        yield Entry(EntryKind.NODE, f"{'nodes' if nodes[1:] else 'node'} {first_names(nodes)}", to_write,
                    "let in by the ingress entries", ADDED,
                    [EffectLine(f"{compact_hosts(to_write)} must be written before {they}")], names=nodes)
