# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what prevents nftables mode on a node, or does not fit to it."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.running import ask_proxy, last_sync
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables import chain_names
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import TABLE
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import NFTABLES, ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.findings import (
    Finding,
    NotChecked,
    Result,
)
from ansible_collections.metal.nodenet.plugins.module_utils.messages import one_line
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import ToolError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import CurrentRules
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import tool_version
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft import tables_of_newer_nft
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process import find_tool, run_tool
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import (
    PROXY_PROGRAMS,
    process_in_container,
)
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState

#: kube-proxy does not start in nftables mode on older kernels.
_KERNEL = (5, 13)
#: Older versions of nft cannot read the tables that kube-proxy writes.
_NFT = (1, 0, 1)
#: Connection tracking of older kernels takes some valid packets for invalid ones.
_RIGHT_STATES = (6, 1)

#: What to do about rules that were left over.
_DELETE = "Restart kube-proxy, or apply the rules of this collection again. Both delete them"

#: An installer overrides the FelixConfiguration.
_CALICO_ACTIONS = {
    "": "Set nftablesMode: Auto in the FelixConfiguration default. This needs Calico 3.32 or later",
    "operator": "Set spec.calicoNetwork.linuxDataplane: Nftables in the Installation. The Tigera operator overwrites "
                "the FelixConfiguration",
    "environment": "Change FELIX_NFTABLESMODE of calico-node, which overrides the FelixConfiguration: to Auto with "
                   "Calico 3.32 or later, otherwise to Enabled. With kubespray, set calico_nftable_mode",
}
_number = re.compile(r"\d+").findall


def kernel_version(release: str = "") -> tuple[int, ...]:
    """Return major and minor version of a release such as ``5.10.0-28-amd64``, by default that of this node."""
    return tuple(map(int, _number(release or os.uname().release)[:2]))


def nft_version() -> tuple[int, ...]:
    """Return the version of nft on this node; empty if it has none. kube-proxy has its own."""
    path = find_tool("nft")
    return tool_version(path)[1] if path else ()


def old_versions(kernel: tuple[int, ...], nft: tuple[int, ...]) -> Iterator[Finding]:
    """Yield findings for versions that are too old for nftables mode."""
    if kernel < _KERNEL:
        yield Finding("kernel_version", "kube-proxy does not start, because nftables mode needs Linux 5.13",
                      "Update the kernel, or set mode: iptables in the configuration of kube-proxy")
    if nft and nft < _NFT:
        yield Finding("nft_version", "nft on this node fails, because it cannot read the tables of kube-proxy",
                      "Update the package nftables to 1.0.1 or later")


def crashing_sets(node: NodeState) -> Iterator[Finding]:
    """Yield a finding for tables that crash the nft of kube-proxy, unless its container has one that reads them."""
    tables, programs = tables_of_newer_nft(), node.programs(PROXY_PROGRAMS)
    pid, running = process_in_container(programs), ask_proxy(node)
    own = [one for one in tables if one.endswith(f" {TABLE}")]
    with suppress(ToolError):
        if tables and pid:
            run_tool(["nsenter", f"--target={pid}", "--mount", "--", "nft", "--terse", "list", "sets"])
            return
    text = "The nft 1.0.6 in kube-proxy's image crashes and writes no rule, because nft 1.1.2 or later has written "
    if own and not (running and running.mode == NFTABLES and last_sync(node)):
        yield Finding("nft_crash", f"{text}the table {TABLE}", "Drain the node and run metal.nodenet.remove before "
                      "kube-proxy starts, or use an image with nft 1.0.6.1, 1.1.2 or later")
    if len(tables) > len(own):
        yield Finding("nft_crash", f"{text}sets in {one_line(', '.join(one for one in tables if one not in own))}",
                      "Declare these sets with typeof instead of type, or use an image of kube-proxy with nft 1.0.6.1, "
                      "1.1.2 or later")


def invalid_packets(kernel: tuple[int, ...], options: ProxyOptions, counters: Mapping[str, int]) -> Iterator[Result]:
    """Yield a finding if connections need the rule that drops packets in state INVALID. Only iptables mode has it.

    ``counters``: those of :func:`detect.running.packet_counters`.
    """
    if options.tcp_be_liberal or kernel >= _RIGHT_STATES:
        return
    dropped = counters.get("ct_state_invalid_dropped")
    if dropped is None:
        yield NotChecked("invalid_packets", "kube-proxy has not counted the packets in state INVALID that it drops. If "
                         "in doubt, set conntrack.tcpBeLiberal: true in its configuration")
    elif dropped:
        yield Finding("invalid_packets", "Long connections to services can end with a reset, because Linux before 6.1 "
                      "needs a rule for packets in state INVALID that nftables mode does not have",
                      "Set conntrack.tcpBeLiberal: true in the configuration of kube-proxy")


def calico_mode(mode: str | None, decided_by: str = "") -> Iterator[Result]:
    """Yield a finding if Calico would continue to write iptables rules.

    ``mode``: the parameter NFTablesMode of Felix in lower case; empty if it is unknown, None if Felix does not run.
    ``decided_by``: a key of ``_CALICO_ACTIONS``.
    """
    if mode == "":
        yield NotChecked("calico_mode", "the cluster file has no ClusterInformation with the version of Calico, so it "
                         "is unknown whether Calico follows kube-proxy")
    elif mode == "disabled":
        yield Finding("calico_mode", "Calico still writes iptables rules. It does not support that while kube-proxy is "
                      "in nftables mode", _CALICO_ACTIONS[decided_by])


def stale_tables(node: NodeState) -> Iterator[Finding]:
    """Yield a finding if a node in iptables mode also has the tables of nftables mode."""
    if TABLE in node.table_names():
        yield Finding("stale_rules", "Rules of both modes are active, because a table of nftables mode is left over",
                      _DELETE)


def stale_chains(rules: Iterable[CurrentRules]) -> Iterator[Finding]:
    """Yield a finding if a node in nftables mode also has the rules of iptables mode."""
    if any(chain_names.SERVICES in one.dump.tables["nat"].chains for one in rules if "nat" in one.dump.tables):
        yield Finding("stale_rules", "Rules of both modes are active, because those of iptables mode are left over",
                      _DELETE)
