# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps a run from publishing a floating IP without its ingress entries. The functions raise ``ValueError``."""

from __future__ import annotations

import ipaddress
from collections.abc import Collection, Mapping
from typing import Any

from ....module_utils.blanks import is_blank
from ....module_utils.cluster.lenient import mappings_among
from ....module_utils.netfilter.nftables.own_table import FLOATING_IP_MODULE, INGRESS_MODULE
from ...common.selection.tags import INGRESS_TAG
from ...common.variables.entry_lists import parts_of
from ...common.variables.settings import INGRESS, Options, Variables


def refuse_blank_lists(variables: Variables, steps: Mapping[str, Options]) -> None:
    """Refuse a list without a value, also on a node that has never had its entries."""
    if not any(_is_written(module, steps) for module in (INGRESS_MODULE, FLOATING_IP_MODULE)):
        return
    for name in _lists(variables):
        if is_blank(variables.read(name)):
            raise ValueError(f"{name} has no value, so its ports would be open. Give it entries, set it to [], or "
                             "remove it")


def refuse_unfiltered(variables: Variables, steps: Mapping[str, Options],
                      own_addresses: Collection[str] | None) -> None:
    """Refuse a run that changes floating IPs, if its tags leave out an entry that can be for one of them.

    ``own_addresses``: those of the node, for which an entry without ``address`` is. None if they are unknown.
    """
    if INGRESS_MODULE in steps or not _is_written(FLOATING_IP_MODULE, steps):
        return
    mappings = steps[FLOATING_IP_MODULE].values.get("mappings")
    # Objects of the cluster can have any address.
    externals = None if mappings is None else [mapping.get("external") for mapping in mappings_among(mappings)]
    for name in _lists(variables):
        for entry in mappings_among(variables.read(name)):
            networks = [entry["address"]] if entry.get("address") else own_addresses
            if externals is None or any(networks is None or _covers(networks, external) for external in externals):
                raise ValueError(f"this run would write floating IPs, but its tags leave out their entries in {name}. "
                                 f"Do not skip the tag {INGRESS_TAG}")


def _is_written(module: str, steps: Mapping[str, Options]) -> bool:
    return module in steps and steps[module].values.get("state") != "absent"


def _lists(variables: Variables) -> list[str]:
    return [name for name in (INGRESS, *parts_of(INGRESS, variables.raw)) if name in variables.raw]


def _covers(networks: Collection[Any], address: Any) -> bool:
    """Return whether one of the networks has an address. One that cannot be read may."""
    try:
        external = ipaddress.ip_network(str(address), strict=False).network_address
        return any(external in ipaddress.ip_network(str(network), strict=False) for network in networks)
    except ValueError:
        return True
