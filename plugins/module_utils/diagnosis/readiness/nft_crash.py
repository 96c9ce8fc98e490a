# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds sets that crash the nft in the image of kube-proxy."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from ...felix.names import TABLE as CALICO_TABLE
from ...finding import WARNING, Code, Finding
from ...kube_proxy.detect.running import ask_proxy, last_sync
from ...kube_proxy.nftables.names import TABLE
from ...kube_proxy.options import IPTABLES, IPVS, NFTABLES
from ...messages import one_line
from ...netfilter.errors import ToolError
from ...netfilter.kernel.process import run_tool
from ...netfilter.kernel.programs import PROXY_PROGRAMS
from ...netfilter.kernel.set_forms import tables_of_newer_nft
from ...netfilter.kernel.tool_sources import NODE, tool_sources
from .switch import Switch, SwitchCheck

_NEWER_IMAGE = "or use an image of kube-proxy with nft 1.0.6.1, 1.1.2 or later"
NFT_CRASH = Code(
    "nft_crash", WARNING, "nft 1.1.2 or later has written a set, in any table, that crashes the nft 1.0.6 in "
    "older images of kube-proxy. kube-proxy then writes no rule",
    f"Declare these sets with typeof instead of type, {_NEWER_IMAGE}")


def _check(switch: Switch) -> Iterator[Finding]:
    """Yield a finding for tables that crash the nft of kube-proxy, unless its container has one that reads them."""
    node = switch.node
    tables, running = tables_of_newer_nft(), ask_proxy(node)
    own = [one for one in tables if one.endswith(f" {TABLE}")]
    if not tables or _proxy_reads_sets(switch):
        return
    text = "The nft 1.0.6 in kube-proxy's image crashes and writes no rule, because nft 1.1.2 or later has written "
    if own and not (running and running.mode == NFTABLES and last_sync(node)):
        yield NFT_CRASH.finding(f"{text}the table {TABLE}")._replace(
            fix=f"Run kube_nat_chains with takeover: true, which repairs its sets, {_NEWER_IMAGE}")
    calico = [table for table in tables if table.endswith(f" {CALICO_TABLE}")]
    if calico:
        yield NFT_CRASH.finding(f"{text}sets in {', '.join(calico)}")._replace(
            fix=f"If the Calico modules have written them, run these again, which repairs them, {_NEWER_IMAGE}")
    if others := [table for table in tables if table not in (*own, *calico)]:
        yield NFT_CRASH.finding(f"{text}sets in {one_line(', '.join(others))}")


def _proxy_reads_sets(switch: Switch) -> bool:
    """Return whether the nft in the container of kube-proxy can list all sets."""
    for source in tool_sources(switch.node.programs(PROXY_PROGRAMS)):
        with suppress(ToolError):
            if source.name != NODE and (nft := source.find("nft")):
                run_tool([nft, "--terse", "list", "sets"])
                return True
    return False


CHECK = SwitchCheck(NFT_CRASH, (IPTABLES, IPVS, NFTABLES), _check)
