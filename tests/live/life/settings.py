# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the operators of a life edit: the generator of the seeded windows, for three nodes and with a limit."""

from __future__ import annotations

import copy
from dataclasses import dataclass, field

from live.life import entries
from support.generators.random_windows import BALANCER_RANGES, POOLS, Inventory
from support.networks.window_network import ALL_NODES, ALL_PODS

#: Values of ``kube_nat_allowed_external_ips``. The first one forbids all external IPs of the Services.
LIMITS = [["198.51.100.0/25"], BALANCER_RANGES[:1], BALANCER_RANGES]
#: The variables that can turn null.
NULLABLE = {"allowed": "kube_nat_allowed_external_ips", "node_ports": "kube_nat_nodeport_addresses",
            "floating": "calico_nat_floating_ip_mappings", "ranges": "calico_nat_service_loop_block_cidrs",
            "ingress": "node_ingress"}


@dataclass
class Settings(Inventory):
    """The inventory, and the Services of the cluster."""

    fleet = ALL_NODES
    endpoints = (None, *ALL_PODS)

    allowed: list = field(default_factory=LIMITS[0].copy)
    #: The ports of the floating IPs in ``entries.py``: ``all`` or ``some``. Empty if the inventory has no such entries.
    addresses: str = ""
    #: The value of ``node_ingress``. None if the inventory lacks it, as for the previous release.
    ingress: list | None = None
    #: Whether the clients that an edit of it keeps out have tracked connections.
    in_use: bool = False

    def __post_init__(self):
        self.services["shop"]["local"] = True
        self.services["mail"]["restricted"] = True

    @property
    def mode(self):
        return "nftables" if self.is_switched else "iptables"

    def variables(self, host, endpoint=entries.MAIL):
        options = self.options(host)
        return {"node_name": host, "kube_nat_mode": self.mode, "kube_nat_nodeport_addresses": self.node_ports,
                "kube_nat_allowed_external_ips": self.allowed,
                "kube_nat_detect_local": options["kube_nat_chains"]["detect_local"],
                "calico_nat_masq_pools": options["calico_masq"]["pools"],
                "calico_nat_masq_interface_filter": self.interface or "eth+",
                "calico_nat_floating_ip_mappings": [*options["floating_ip"]["mappings"],
                                                    *entries.mappings(self.addresses, endpoint)],
                **({"node_egress": entries.egress_entries(host)} if self.addresses else {}),
                **({} if self.ingress is None else {"node_ingress": self.ingress, "node_pod_networks": POOLS}),
                "calico_nat_service_loop_block_cidrs": sorted(self.ranges),
                "calico_nat_service_loop_block_action": self.action}

    def random_edits(self, chance):
        """Return the arguments of :meth:`assign` for a few edits."""
        edited = copy.deepcopy(self)
        edits = {edited._masquerade: 2, edited._pool: 1, edited._range: 2, edited._floating_ip: 4,
                 edited._edit_service: 12, edited._option: 8, edited._limit: 2, edited._external_ips: 2}
        for edit in chance.choices(list(edits), list(edits.values()), k=chance.randint(1, 3)):
            edit(chance)
        old, new = self._by_path(), edited._by_path()
        return {path: new.get(path) for path in {**old, **new} if old.get(path) != new.get(path)}

    def assign(self, values):
        """Set values by their paths, such as ``node_ports``, ``web.port`` or ``pools.10.244.0.0/16``."""
        for path, value in values.items():
            name, _dot, key = path.partition(".")
            if name in self.services:
                self.services[name][key] = tuple(value) if isinstance(value, list) else value
            elif name == "ranges":
                self.ranges = self.ranges | {key} if value else self.ranges - {key}
            elif not key:
                setattr(self, name, value)
            elif value is None:
                getattr(self, name).pop(key, None)
            else:
                getattr(self, name)[key] = (ALL_PODS[value][0], value) if name == "floating" else value

    def _by_path(self):
        groups = {**self.services, "pools": self.pools, "ranges": dict.fromkeys(sorted(self.ranges), True),
                  "floating": {address: pod for address, (_host, pod) in self.floating.items()}}
        return {**{f"{name}.{key}": value for name, values in groups.items() for key, value in values.items()},
                **{name: getattr(self, name)
                   for name in ("node_ports", "interface", "action", "is_switched", "allowed")}}

    def _pool(self, chance):
        """Add or remove a pool that has pods. Of the others, a plan can only assume that."""
        if self.pools.pop(pool := chance.choice(POOLS), None) is None:
            self.pools[pool] = True

    def _limit(self, chance):
        self.allowed = chance.choice([limit for limit in LIMITS if limit != self.allowed])

    def _external_ips(self, chance):
        self.services[chance.choice(list(self.services))]["external_ips"] ^= True
