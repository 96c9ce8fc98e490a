# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of ``floating_ip``: mappings, by their external address."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import chain
from typing import Any

from ...cluster.input import inline_mistakes, node_name_of, objects_by_kind
from ...cluster.inside import ClusterAddresses
from ...cluster.kinds import follows_pod
from ...messages import first_names
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ...netfilter.rules.addresses import parse_address
from ...own_table.floating_ip import FloatingIP
from ...own_table.mapping_keys import MappingKeys
from ...reconcile.context import RunContext
from .. import names
from ..entries.kind import Contents, Entries, EntryKind
from ..entries.listing import Listing
from ..options import BPF, MAPPING_KEYS, FloatingIPOptions
from .chains import absent_rules, desired_rules, mappings_in
from .module import with_distant_pods
from .named_pods import cluster_pods_of, exported_here
from .objects import NamedMapping, named_mappings, read_endpoints, read_mappings, split_bare_addresses

#: Selects a floating IP for removal, wherever it leads.
_ANY_TARGET = {"internal": None, "endpoint": None}
# These read the rules of both dataplanes.
_hairpin = re.compile(r"(?:-s|saddr) ([0-9a-f.:]+)[/ ].* (?:--to-source|snat to) ([0-9a-f.:]+)(?: |$)").search
_metadata_server = re.compile(r" (?:--to-destination|dnat to) ([0-9.]+:\d+)").search
_is_random = re.compile(r"--random-fully|fully-random").search


def _read(options: FloatingIPOptions, objects: Sequence[Any], warnings: list[str]) -> Contents:
    if not (options.mappings and (options.removes_entries or options.state == "absent")):
        return _read_complete(options, objects, warnings)
    addresses, mappings = split_bare_addresses(options.mappings)
    entries = _read_complete(replace(options, mappings=mappings), objects, warnings).entries
    return Contents({**entries, **{address.text: [_ANY_TARGET] for address in addresses}})


def _read_complete(options: FloatingIPOptions, objects: Sequence[Any], warnings: list[str]) -> Contents:
    if options.mappings is None:
        exported = chain(*objects_by_kind(objects, ("WorkloadEndpoint", "Pod")).values())
        endpoints = exported if options.objects is None else options.objects
        floating_ips, input_warnings = read_endpoints(endpoints, node_name_of(options.node_name))
    else:
        floating_ips, input_warnings = read_mappings(options.mappings)
    warnings += [*inline_mistakes("objects", options.objects or (), node_name_of(options.node_name)),
                 *input_warnings]
    named = list(named_mappings(options.mappings or (), []))
    inside = ClusterAddresses()
    if any(floating.keys.outgoing for floating in floating_ips) or any(mapping.keys.outgoing for mapping in named):
        inside = ClusterAddresses.of(objects, options.pod_networks, options.inside)
    entries, ignored = _named_entries(named, options, objects, inside), []
    for floating in floating_ips:
        if not (options.enabled or floating.openstack or options.removes_entries):
            ignored.append(floating.external.text)
            continue
        entries.setdefault(floating.external.text, []).append(_entry_of(floating, inside))
    if ignored:
        warnings.append(f"enabled: False ignores the floating IPs {first_names(ignored)}. To use them, set "
                        "floatingIPs: Enabled in the FelixConfiguration, or set enabled: true")
    return Contents(entries)


def _named_entries(mappings: Sequence[NamedMapping], options: FloatingIPOptions, objects: Sequence[Any],
                   inside: ClusterAddresses) -> Entries:
    """Return the entries that name a pod, wherever it is. A later task may have no objects, so each keeps its own."""
    if options.removes_entries:
        return {mapping.external.text: [{"internal": None, "endpoint": mapping.pod}] for mapping in mappings}
    entries: Entries = {}
    exported = cluster_pods_of(options, objects if mappings else ())
    for mapping in mappings if options.enabled else ():
        entry: dict[str, Any] = {"external": mapping.external.text, "internal": None, "endpoint": mapping.pod,
                                 "is_named": True}
        if pod := exported_here(mapping, exported, options):
            entry.update(internal=pod.addresses[0], uid=pod.uid)
        entries.setdefault(mapping.external.text, []).append({**entry, **_keys_of(mapping.keys, inside)})
    return entries


def _entry_of(floating: FloatingIP, inside: ClusterAddresses) -> dict[str, Any]:
    # The place in one task's list is no name in the list of all entries.
    endpoint = None if floating.endpoint.startswith("mappings[") else floating.endpoint
    return {"external": floating.external.text, "internal": floating.internal.text, "endpoint": endpoint,
            **_keys_of(floating.keys, inside)}


def _keys_of(keys: MappingKeys, inside: ClusterAddresses) -> dict[str, Any]:
    return (keys._replace(inside=inside) if keys.outgoing and not any(keys.inside) else keys).to_entry()


def _is_same(mapping: Mapping[str, Any], removed: Mapping[str, Any]) -> bool:
    key = "internal" if removed["internal"] else "endpoint"
    return removed == _ANY_TARGET or bool(mapping[key] == removed[key])


def _parse(listing: Listing) -> Contents:
    snat_rules = [match for match in map(_hairpin, listing.lines(names.FIP_SNAT)) if match]
    settings = {}
    if listing.has(names.FIP_SNAT) and not listing.has(names.FIP_DNAT):
        settings["dataplane"] = BPF
        mappings = {match[2]: match[1] for match in snat_rules}
    else:
        mappings = mappings_in(listing.lines(names.FIP_DNAT))
    entries: Entries = {}
    for pair in mappings.items():
        external, internal = (parse_address(address).text for address in pair)
        entries[external] = [{"external": external, "internal": internal, "endpoint": None}]
    if snat_rules and not any(_is_random(match.string) for match in snat_rules):
        settings["feature_detect_override"] = "SNATFullyRandom=false"
    for server in filter(None, map(_metadata_server, listing.lines(names.PREROUTING))):
        settings["metadata_address"] = server[1]
    return Contents(entries, settings)


def _with_own_table(options: FloatingIPOptions, existing: Entries, context: RunContext) -> FloatingIPOptions:
    """Only the record has the keys of earlier tasks. Raise ``ValueError`` if the node shows that it lacks some."""
    with_keys: set[str] = set()
    plain: set[str] = set()
    if OWN_TABLE in context.node.table_names():
        from ...own_table.floating_rules import keys_in, with_all_ports

        for table in map(context.node.own_table, FAMILIES):
            with_keys.update(keys_in(table))
            plain.update(with_all_ports(table))
    known = {key for key, items in existing.items() if any(item.get(name) for item in items for name in MAPPING_KEYS)}
    if unknown := sorted((with_keys - known) | (plain - existing.keys())):
        raise ValueError(f"exclusive: the table {OWN_TABLE} has rules for {first_names(unknown)} that belong to no "
                         "known entry. Run the module once with all entries and exclusive: true")
    return replace(options, with_distant_pods=with_distant_pods(options, context))


FLOATING_IP_ENTRIES: EntryKind[FloatingIPOptions] = EntryKind(
    _read, _parse, lambda options, family: desired_rules(read_mappings(options.mappings or ())[0], options, family)[0],
    absent_rules,
    # ``enabled`` has selected the entries of the task. It must not disable those of others. Each entry has its own
    # answer to what is inside the cluster, so that tasks with different input store the same.
    beside=lambda _options, _objects, _entries: {"enabled": True, "named_pods": None, "inside": None},
    is_same=_is_same, follows_pod=follows_pod, complete=_with_own_table)
