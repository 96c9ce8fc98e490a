# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the commands and kernel modules that a node lacks, and loads br_netfilter."""

from __future__ import annotations

import os

from ..netfilter.errors import ToolError
from ..netfilter.kernel.process import find_tool, run_tool
from .changes import SystemChanges
from .end_state import ItemKind, presence
from .needed_sysctls import current_value
from .prepare_options import (
    BR_NETFILTER,
    BRIDGE_CALLS,
    LOADED,
    MODULES_TEXT,
    NOT_LOADED,
    XT_COMMENT,
    PrepareOptions,
)
from .system_change import KERNEL_MODULE, SYSCTL


def missing_tools(options: PrepareOptions) -> tuple[list[str], list[str]]:
    """Return what the node lacks: what it must have, and what it gets only if its distribution has a package."""
    required = [command for command in options.commands() if not find_tool(command)]
    optional: list[str] = []
    # A container has no directory with modules.
    if not os.path.isdir(f"/lib/modules/{os.uname().release}") or not find_tool("modprobe"):
        return required, optional
    if not os.path.isdir("/sys/module/xt_comment") and not _can_load("xt_comment"):
        (required if options.iptables else optional).append(XT_COMMENT)
    if options.br_netfilter and not _has_br_netfilter() and not _can_load("br_netfilter"):
        optional.append(BR_NETFILTER)
    return required, optional


def tool_state(name: str) -> str:
    """Return the value of ``ItemKind.TOOL``."""
    return presence(name not in missing_tools(PrepareOptions(nftables=True, br_netfilter=False))[0])


def br_netfilter_state() -> str:
    """Return the value of ``ItemKind.KERNEL_MODULE``."""
    return LOADED if _has_br_netfilter() else NOT_LOADED


def _can_load(module: str) -> bool:
    try:
        run_tool([find_tool("modprobe") or "modprobe", "--dry-run", "--quiet", module])
    except ToolError:
        return False
    return True


def _has_br_netfilter() -> bool:
    return _is_br_netfilter_loaded() or current_value(BRIDGE_CALLS[0]) is not None


def switched_bridge_values(br_netfilter: bool, bridge_nf_call: bool) -> list[str]:
    """Return the present values of the sysctls for bridges that these options switch on. A missing one is empty."""
    if not _has_br_netfilter():
        return [""] if br_netfilter and _can_load("br_netfilter") else []
    return ["0"] if bridge_nf_call and "0" in map(current_value, BRIDGE_CALLS) else []


def _is_br_netfilter_loaded() -> bool:
    """Return whether it is loaded as a module. One that is built into the kernel does not have this file."""
    return os.path.exists("/sys/module/br_netfilter/initstate")


def load_br_netfilter(modules_file: str, changes: SystemChanges) -> bool:
    """Return whether this run loads the module."""
    if _has_br_netfilter():
        changes.leaves(ItemKind.KERNEL_MODULE, "br_netfilter", LOADED, LOADED)
        if _is_br_netfilter_loaded():
            changes.write_own_file(modules_file, MODULES_TEXT)
    elif changes.check_mode and not find_tool("modprobe"):
        changes.notes.append("without modprobe, check mode cannot tell whether the kernel module br_netfilter is "
                             "available. If it is, a real run loads it and sets its sysctls.")
        changes.list_change(KERNEL_MODULE, "br_netfilter", "loaded if it is available")
    elif _can_load("br_netfilter"):
        changes.record("br_netfilter", "not loaded\n", "loaded\n")
        changes.list_change(KERNEL_MODULE, "br_netfilter", "loaded")
        changes.leaves(ItemKind.KERNEL_MODULE, "br_netfilter", LOADED, NOT_LOADED)
        for sysctl in BRIDGE_CALLS:
            changes.list_change(SYSCTL, sysctl.name, f"none → {sysctl.value}")
        # To load it switches these on. With all of them off, it has no effect.
        for tool in ("iptables", "ip6tables", "arptables"):
            changes.before_change(f"/proc/sys/net/bridge/bridge-nf-call-{tool}", "0")
        if not changes.check_mode:
            run_tool([find_tool("modprobe") or "modprobe", "br_netfilter"])
        changes.write_own_file(modules_file, MODULES_TEXT)
        return True
    else:
        changes.notes.append("the kernel module br_netfilter is not available. iptables does not see packets between "
                             "pods on the same bridge. If this is a container, load the module on its host.")
    return False
