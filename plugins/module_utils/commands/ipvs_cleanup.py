# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``ipvs_cleanup``: removes what kube-proxy's IPVS mode has left."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from ..kube_proxy.detect.running import ask_proxy
from ..kube_proxy.ipvs.names import IPVS_INTERFACE, IPVS_SIGN
from ..kube_proxy.ipvs.old_state import OldIpvs, find_old_ipvs
from ..kube_proxy.nftables.names import TABLE
from ..kube_proxy.options import IPTABLES, IPVS, NFTABLES
from ..messages import printable
from ..netfilter.errors import BusyError, NetfilterError
from ..netfilter.ipvs import server_lines
from ..netfilter.kernel.interfaces import delete_interface
from ..netfilter.kernel.ipset import Ipset
from ..netfilter.kernel.iptables import base_name
from ..netfilter.kernel.ipvs import delete_virtual_servers
from ..netfilter.kernel.process import find_tool
from ..netfilter.kernel.repetition import attempts, gave_up
from ..reconcile.context import RunContext
from ..reconcile.failure import ReconcileError
from ..reconcile.states import RunOptions


def clean_up_ipvs(check_mode: bool, warn: Callable[[str], None]) -> dict[str, Any]:
    """Return the module's result. Raises ``NetfilterError``."""
    context = RunContext(RunOptions(), ())
    node, running = context.node, ask_proxy(context.node)
    mode = NFTABLES if TABLE in node.table_names() else IPTABLES if any(
        "-j KUBE-NODEPORTS\n" in one.dump.text and IPVS_SIGN not in one.dump.text
        for one in context.rules_to_remove()) else ""
    old = find_old_ipvs(context, mode)
    if (running and running.mode == IPVS) or (old and not mode):
        raise NetfilterError("IPVS still serves the services of this node. Switch kube-proxy to another mode first, "
                             "and wait until it has written its rules. Nothing was changed")
    if node.virtual_servers() is not None and not find_tool("ipset"):
        raise NetfilterError("no ipset on this node: install the ipset package. The sets tell which virtual servers "
                             "belong to kube-proxy. Nothing was changed")
    if old.in_use:
        warn(f"These stay, because rules of other programs use them: {', '.join(dict.fromkeys(old.in_use))}")
    if old and not check_mode:
        _remove(old, mode)
    before = "".join(f"{printable(line)}\n" for line in _lines(old))
    return {"changed": bool(old), "removed": old.describe(),
            "kept_servers": sorted((node.virtual_servers() or {}).keys() - old.servers.keys()),
            "diff": [{"before_header": "ipvs", "after_header": "ipvs", "before": before, "after": ""}] if old else []}


def _remove(old: OldIpvs, mode: str) -> None:
    """Remove the old state. If other programs interrupt that, read what is left and go on."""
    try:
        for _attempt in attempts():
            try:
                _remove_once(old)
                return
            except BusyError:
                old = find_old_ipvs(RunContext(RunOptions(), ()), mode)
        raise NetfilterError(gave_up("nftables"))
    except NetfilterError as error:
        raise ReconcileError(f"{error}. A part may have been removed. Run it again", {"changed": True}) from None


def _remove_once(old: OldIpvs) -> None:
    """Remove the sets last, so that the next run can continue an interrupted one."""
    if old.servers:
        delete_virtual_servers(old.servers)
    if old.addresses is not None:
        delete_interface(IPVS_INTERFACE)
    for current, table, jumps, chains in old.rules:
        current.tool.restore("\n".join([f"*{table}", *(f":{chain} - [0:0]" for chain in chains),
                                        *(f"-D {jump}" for jump in jumps), *(f"-X {chain}" for chain in chains),
                                        "COMMIT", ""]))
    for name in old.sets:
        Ipset().destroy(name)


def _lines(old: OldIpvs) -> Iterator[str]:
    for key, server in sorted(old.servers.items()):
        yield from (f"ipvsadm {line}" for line in server_lines(key, server))
    if old.addresses is not None:
        yield f"interface {IPVS_INTERFACE} with {len(old.addresses)} addresses"
    for current, table, jumps, chains in old.rules:
        head = f"{base_name(current.tool.family)}-{current.tool.backend} -t {table}"
        yield from (f"{head} -A {one}" for one in jumps)
        for chain in chains:
            yield f"{head} -N {chain}"
            yield from (f"{head} -A {chain} {rule}" for rule in current.dump.tables[table].chains[chain])
    yield from (f"ipset {name} with {len(one.members)} members" for name, one in sorted(old.sets.items()))
