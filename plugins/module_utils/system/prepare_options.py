# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of ``prepare_node``, and what else the controller needs to know of that module."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ..option_table import OptionTable, option
from ..state_dir import DEFAULT_PATH
from ..sysctl_files import DEFAULT_FILE
from .end_state import ABSENT, HostItem, ItemKind
from .localnet_options import AFTER_RULES, ALONE, BEFORE_RULES

#: The key of a result that asks the action plugin for packages. The module has then changed nothing.
MISSING = "missing"
#: The names of kernel modules in that result. xt_comment stands for all that iptables needs.
XT_COMMENT, BR_NETFILTER = "xt_comment.ko", "br_netfilter.ko"
LOADED, NOT_LOADED = "loaded", "not loaded"
MODULES_TEXT = "# Written by the role metal.nodenet.prerequisites.\nbr_netfilter\n"


@dataclass(frozen=True)
class PrepareOptions(OptionTable):
    """The variables of the role prerequisites, and what follows from those of the modules."""

    state: str = option("str", "present", choices=["present", "absent"])
    stage: str = option("str", ALONE, choices=[ALONE, BEFORE_RULES, AFTER_RULES])
    install: bool = option("bool", True)
    packages: Sequence[str] = option("list", [], elements="str")
    iptables: bool = option("bool", True)
    nftables: bool = option("bool", False)
    br_netfilter: bool = option("bool", True)
    ip_forward: bool = option("bool", True)
    #: None: ``has_ipv6`` decides, which says whether the cluster has IPv6. That is None if it is unknown.
    ipv6_forwarding: bool | None = option("bool")
    has_ipv6: bool | None = option("bool")
    bridge_nf_call: bool = option("bool", True)
    route_localnet: str = option("str", "auto", choices=["auto", "always", "never"])
    #: The action plugin combines these three in the last one. None: the node knows whether it was set or detected.
    layout: str = option("str", "auto")
    nodeport_addresses: Sequence[str] = option("list", [], elements="str")
    localhost_nodeports: bool | None = option("bool")
    state_dir: str = option("path", DEFAULT_PATH)
    #: False if the run removes the state directory.
    has_agent: bool = option("bool", True)
    sysctl_file: str = option("path", DEFAULT_FILE)
    modules_file: str = option("path", "/etc/modules-load.d/nodenet.conf")

    @property
    def forwards_ipv6(self) -> bool:
        """Whether the run switches IPv6 forwarding on."""
        return bool(self.has_ipv6 if self.ipv6_forwarding is None else self.ipv6_forwarding)

    def commands(self) -> list[str]:
        """Return the commands that the node must have."""
        commands = ["modprobe", "sysctl"]
        if self.iptables:
            commands += ["ipset", "iptables-save"]
        if self.nftables:
            commands.append("nft")
        return commands


class NeededSysctl(NamedTuple):
    """A sysctl that the role sets."""

    name: str
    #: The variable that asks for it, and what happens without it.
    variable: str
    consequence: str
    value: str = "1"
    #: See ``HostItem``.
    is_required: bool = True


BRIDGE_CALLS = [NeededSysctl(f"net.bridge.bridge-nf-call-{tool}", "prerequisites_bridge_nf_call",
                             f"pods on the same bridge cannot reach each other through an {family} service")
                for tool, family in (("iptables", "IPv4"), ("ip6tables", "IPv6"))]


def state_after_packages(options: PrepareOptions) -> list[HostItem]:
    """Return what a run adds to the end state if its packages turn out to bring br_netfilter, or modprobe."""
    items = [(ItemKind.KERNEL_MODULE, "br_netfilter", LOADED, NOT_LOADED),
             (ItemKind.FILE, options.modules_file, MODULES_TEXT, ABSENT)]
    for sysctl in BRIDGE_CALLS if options.bridge_nf_call else ():
        items += [(ItemKind.SYSCTL, sysctl.name, sysctl.value, ABSENT),
                  (ItemKind.SAVED_SYSCTL, f"{sysctl.name} in {options.sysctl_file}", sysctl.value, ABSENT)]
    return [HostItem(kind.value, name, value, present, is_required=False) for kind, name, value, present in items]
