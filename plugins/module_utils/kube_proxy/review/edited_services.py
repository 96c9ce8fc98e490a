# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Separates the changes of a review that come from edited Services from those that an option can cause."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from itertools import chain

from ..nftables.names import CLUSTER_IPS, FIREWALL_IPS
from ..objects.cluster import Cluster
from ..objects.services import ServicePort
from .outline import Change


def are_edits_of_services(changes: Sequence[Change], cluster: Cluster) -> bool:
    """Return whether all changes belong to service ports that were created, deleted or given other frontends.

    Other edits, such as another traffic policy, change the same rules as options do, so the result is False for them.
    It is also False if all service ports were edited, because then no rule is left to show the options.
    """
    ports: defaultdict[str, list[ServicePort]] = defaultdict(list)
    for port in chain(*cluster.ports.values()):
        ports[port.name].append(port)
    frontends: defaultdict[str, list[Change]] = defaultdict(list)
    for change in changes:
        if change.is_frontend:
            frontends[change.subject].append(change)
    edited = {name for name in frontends if _is_edited(frontends[name], ports.get(name, []))}
    if not ports.keys() - edited:
        return False
    addresses = {change.address for name in edited for change in frontends[name]}
    # In nftables mode, two sets have the addresses of all service ports.
    return all(change.address in addresses if change.subject in (CLUSTER_IPS, FIREWALL_IPS)
               else change.subject in edited for change in changes)


def _is_edited(frontends: Sequence[Change], ports: Sequence[ServicePort]) -> bool:
    """Return whether no option explains the changed frontends of a service port. ``ports``: one for each family."""
    removed, added = ({change.address for change in frontends if change.sign == sign} for sign in "-+")
    is_new = not removed and all(port.cluster_ip in added for port in ports)
    # allowed_external_ips, feature gates and the layout decide whether these have rules.
    optional = {address for port in ports
                for address in (*port.external_ips, *port.refused_external_ips, *port.load_balancer_proxies)}
    return is_new or not optional & (removed ^ added)
