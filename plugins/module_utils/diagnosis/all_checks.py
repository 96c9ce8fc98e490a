# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks of the diagnosis, in the order of their findings."""

from __future__ import annotations

from .checks import (
    address_conflicts,
    bound_addresses,
    cluster_dns,
    conntrack_table,
    delivery,
    dns_cache,
    dns_policies,
    egress,
    endpoints,
    felix_chains,
    felix_state,
    forwarding,
    health_checks,
    host_ports,
    listeners,
    old_ipvs,
    old_tables,
    peers,
    pod_links,
    pod_routes,
    policy_sets,
    proxy_options,
    reply_paths,
    reverse_path,
    service_cidrs,
    tunnels,
    udp_flows,
)

CHECKS = (
    conntrack_table.CHECK,
    forwarding.CHECK,
    old_ipvs.CHECK,
    old_tables.CHECK,
    endpoints.CHECK,
    cluster_dns.CHECK,
    proxy_options.CHECK,
    service_cidrs.CHECK,
    felix_state.CHECK,
    felix_chains.CHECK,
    policy_sets.CHECK,
    dns_policies.CHECK,
    dns_cache.CHECK,
    pod_links.CHECK,
    # That a pod is in no pool says more than that there is no route to it.
    egress.CHECK,
    peers.CHECK,
    delivery.CHECK,
    pod_routes.CHECK,
    address_conflicts.CHECK,
    bound_addresses.CHECK,
    tunnels.CHECK,
    reverse_path.CHECK,
    reply_paths.CHECK,
    host_ports.CHECK,
    host_ports.FLOWS_CHECK,
    udp_flows.CHECK,
    listeners.CHECK,
    health_checks.CHECK,
)
