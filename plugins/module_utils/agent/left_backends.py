# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a removal does beside a running kube-proxy or Felix.

It removes the module's part in the collection's own table, which no program takes over. Rules in another backend are
only named, because a process does not show its backend. If the guess were wrong, deleting them would be an outage.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from ..felix.floating_ips.companion import companion_of
from ..felix.names import TABLE as CALICO_TABLE
from ..felix.options import FloatingIPOptions
from ..kube_proxy.nftables.names import TABLE as PROXY_TABLE
from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane
from ..reconcile.owner import SERVICE_MODULE
from ..reconcile.states import ModuleOptions
from .commit_confirm.rules_before import has_rules_of
from .last_applied import Configuration


def own_rules_to_remove(params: ModuleOptions, context: RunContext) -> Dataplane | None:
    """Return the dataplane with the rules and announcements that Felix does not know; None if the node has none."""
    if not isinstance(params, FloatingIPOptions):
        return None
    companion = companion_of([], params, (), context)
    return companion if companion.removal(context) else None


def other_place_warnings(stored: Configuration, context: RunContext, program: str) -> list[str]:
    """Return a warning if the node also has the module's rules outside the backend of its configuration."""
    with suppress(NetfilterError):
        if places := sorted(set(_other_places(stored, context))):
            own = " and ".join(sorted(set(stored.backends().values())))
            return [f"The node also has rules of {stored.module} in {' and '.join(places)}, but the collection has "
                    f"written those in the backend {own}. Unless {program} uses that backend, nothing updates them, "
                    "and they can take traffic until the next reboot."]
    return []


def _other_places(stored: Configuration, context: RunContext) -> Iterator[str]:
    backends = stored.backends()
    if not backends:
        return
    table = PROXY_TABLE if stored.module == SERVICE_MODULE else CALICO_TABLE
    if table in context.node.table_names():
        yield f"the nftables table {table}"
    for current in context.rules_to_remove():
        family, backend = current.tool.family, current.tool.backend
        if backends.get(family, backend) != backend and has_rules_of(stored.module, family, current.dump.tables):
            yield f"the backend {backend}"
