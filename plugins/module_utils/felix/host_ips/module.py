# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``calico_host_ips``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...reconcile.context import RunContext
from ..definition import calico_module
from ..module import Manager
from ..options import HostIPOptions
from .chains import absent_rules, desired_rules


def read_manager(options: HostIPOptions, _objects: Sequence[Any] | None, context: RunContext) -> Manager:
    """Return the rules for the module's options. Raises ``ValueError`` for invalid input."""
    if options.addresses is not None:
        addresses = [(one["address"], one["interface"]) for one in options.addresses]
    elif options.state == "rendered" or options.saves:
        what = "the option saves" if options.saves else "state rendered"
        raise ValueError(f"addresses: {what} reads nothing from the node; give the addresses")
    else:
        addresses = [(route.address, route.interface) for route in context.node.local_routes()]
    return Manager(
        lambda family, _random_fully: desired_rules(addresses, options, family), absent_rules)


CALICO_HOST_IPS = calico_module(
    "calico_host_ips", HostIPOptions, read_manager, absent_rules)
