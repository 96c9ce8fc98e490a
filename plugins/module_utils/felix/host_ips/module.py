# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``calico_host_ips``."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from ...netfilter.model import IPV6
from ...node_state.parts.network import NETWORK
from ...reconcile.context import RunContext
from ..definition import calico_module
from ..desired import ManagerRules
from ..module import Manager
from ..names import THIS_HOST
from ..options import HostIPOptions
from ..unread import set_members
from .chains import absent_rules, desired_rules

_is_link_local = re.compile("fe80:[0-9a-f:]+").fullmatch


def read_manager(options: HostIPOptions, _objects: Sequence[Any] | None, context: RunContext) -> Manager:
    """Return the rules for the module's options. Raises ``ValueError`` for invalid input."""
    if options.addresses is not None:
        addresses = [(one["address"], one["interface"]) for one in options.addresses]
    elif options.state == "rendered" or options.saves:
        what = "the option saves" if options.saves else "state rendered"
        raise ValueError(f"addresses: {what} reads nothing from the node; give the addresses")
    else:
        addresses = [(route.address, route.interface) for route in context.node.local_routes()]

    def desired(family: str, _random_fully: bool) -> tuple[ManagerRules, list[str]]:
        if family == IPV6 and options.addresses is None and not options.bpf:
            return desired_rules(_ignoring_bridged_pods(addresses, options, context), options, family)
        return desired_rules(addresses, options, family)

    return Manager(desired, absent_rules)


def _ignoring_bridged_pods(addresses: list[tuple[str, str]], options: HostIPOptions,
                           context: RunContext) -> list[tuple[str, str]]:
    """Return the addresses with which a new or deleted pod on a bridge does not change the set.

    The veth of such a pod has a link-local address, but the bridge receives its packets. Felix adds that address to the
    set. So it is neither added nor removed here, also after its veth is gone.
    """
    links = context.node.read(NETWORK).links
    bridges = {name for name, link in links.items() if link.kind == "bridge"}
    if not bridges:
        return addresses
    lasting_links = {name for name, link in links.items() if link.kind != "veth" or link.master not in bridges}
    lasting = [(address, name) for address, name in addresses if name in lasting_links or not _is_link_local(address)]
    interfaces = dict(addresses)
    kept = filter(_is_link_local, set_members(options, context, THIS_HOST))
    return [*lasting, *((address, interfaces.get(address, "")) for address in kept)]


CALICO_HOST_IPS = calico_module(
    "calico_host_ips", HostIPOptions, read_manager, absent_rules)
