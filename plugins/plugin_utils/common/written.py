# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the roles and apply have written in this run, for the messages of a run that stops halfway."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...module_utils.messages import first_names, printable
from ...module_utils.reconcile.result import HELD_ADDRESSES
from .host_notes import HostNotes
from .report.host_ranges import compact_hosts
from .report.output import show
from .report.values import first_of

_WRITTEN = HostNotes("written")


class _Written(NamedTuple):
    """The changes of one host."""

    modules: Sequence[str] = ()
    #: Its floating IPs when the run first read it; None if it has not.
    old_addresses: Sequence[str] | None = None
    addresses: Sequence[str] = ()


def note_result(host: str, module: str, result: Mapping[str, Any], is_check: bool) -> None:
    """Note what a module has written, and which floating IPs its host has."""
    old = new = _read(_WRITTEN.get(host))
    if result.get("changed") and not is_check and module not in old.modules:
        new = new._replace(modules=[*old.modules, module])
    if HELD_ADDRESSES in result:
        before, after = result[HELD_ADDRESSES]
        new = new._replace(old_addresses=before if old.old_addresses is None else old.old_addresses,
                           addresses=before if is_check else after)
        if not is_check and (removed := [address for address in before if address not in after]):
            # A controller that is killed cannot say this at its end.
            show(printable(f"Floating IP {first_names(removed)}: removed from {host}."))
    if new != old:
        _WRITTEN.add(host, json.dumps(new))


def note_rollback(host: str) -> None:
    """Note that a host has its old rules again, or gets them when its guard expires."""
    addresses = _read(_WRITTEN.get(host)).old_addresses
    _WRITTEN.add(host, json.dumps(_Written((), addresses, addresses or ())))


def written_modules() -> dict[str, Sequence[str]]:
    """Return the modules that have written, by host."""
    return {host: modules for host, text in sorted(_WRITTEN.all().items()) if (modules := _read(text).modules)}


def written_so_far() -> str:
    """Return the sentence for a refusal, without its full stop."""
    hosts_by_modules = defaultdict(list)
    for host, modules in written_modules().items():
        hosts_by_modules[", ".join(modules)].append(host)
    written = first_of((f"{modules} on {compact_hosts(hosts)}" for modules, hosts in hosts_by_modules.items()), "; ")
    return f"This run has already written {written}" if written else "No node was changed"


def take_stranded_addresses() -> list[str]:
    """Return lines about the floating IPs that the run has left on no node, and forget all hosts."""
    by_host = {host: _read(text) for host, text in sorted(_WRITTEN.all().items())}
    _WRITTEN.clear()
    held = {address for written in by_host.values() for address in written.addresses}
    lines = [f"Floating IP {first_names(addresses)}: removed from {host}, and now on no node of this run."
             for host, written in by_host.items() if "floating_ip" in written.modules
             if (addresses := [address for address in written.old_addresses or () if address not in held])]
    return lines and [*lines, "If clients still need it, write it on its new node, or give it back to the old one."]


def _read(text: str) -> _Written:
    return _Written(*json.loads(text or "[]"))
