# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins the entries of the variables ``NAME`` and ``NAME__SUFFIX`` to one list, so that groups and hosts add up."""

from __future__ import annotations

import ipaddress
import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.module_utils.common.validation import check_type_list

from ....module_utils.cluster.conversions import as_flag
from ....module_utils.messages import short_repr
from ....module_utils.runs.arguments import ARGUMENTS

SEPARATOR = "__"
#: The variables of modules that take a suffix, with their module and option.
ENTRY_LISTS = {
    "kube_nat_services": ("kube_nat_chains", "services"),
    "kube_nat_endpoint_slices": ("kube_nat_chains", "endpoint_slices"),
    "kube_nat_allowed_external_ips": ("kube_nat_chains", "allowed_external_ips"),
    "calico_nat_masq_pools": ("calico_masq", "pools"),
    "calico_nat_masq_hosts": ("calico_masq", "hosts"),
    "calico_nat_masq_external_nodes": ("calico_masq", "external_nodes"),
    "calico_nat_floating_ip_mappings": ("floating_ip", "mappings"),
    "calico_nat_floating_ip_objects": ("floating_ip", "objects"),
    "calico_nat_service_loop_block_cidrs": ("service_loop_block", "cidrs"),
    "calico_nat_service_loop_block_pools": ("service_loop_block", "pools"),
    "calico_nat_host_ips_addresses": ("calico_host_ips", "addresses"),
    "node_egress": ("egress_nat", "entries"),
    "node_ingress": ("ingress_filter", "entries")}
EXPECT = "node_expect"
WITH_SUFFIX = (*ENTRY_LISTS, EXPECT)
#: Objects in these lists may leave out their kind.
DEFAULT_KINDS = {"services": "Service", "endpoint_slices": "EndpointSlice"}
_CLUSTER_WIDE_KINDS = ("IPPool", "Node")


class EntryList(NamedTuple):
    """The entries of several variables."""

    entries: list[Any]
    #: What a message says instead of the module's words for an entry: ``NAME__SUFFIX[0]`` for ``mappings[3]``.
    places: dict[str, str]


class _Claim(NamedTuple):
    """What an entry says about an address, a network or an object."""

    subject: str
    field: str
    value: Any


def is_part(name: str) -> bool:
    """Return whether a variable adds entries to a list."""
    base, _separator, suffix = name.partition(SEPARATOR)
    return bool(suffix) and base in WITH_SUFFIX


def parts_of(name: str, names: Iterable[str]) -> list[str]:
    """Return those of ``names`` that add entries to the variable ``name``, sorted."""
    if name not in WITH_SUFFIX:
        return []
    return sorted(part for part in names if str(part).startswith(name + SEPARATOR) and is_part(part))


def join_entries(name: str, lists: Mapping[str, Any]) -> EntryList:
    """Return the entries in the values of some variables. An entry that an earlier variable has, too, is left out.

    Raises ``ValueError`` if a value has the wrong type, or if two variables contradict each other.
    """
    module, option = ENTRY_LISTS[name]
    joined = EntryList([], {})
    first_variables: dict[str, str] = {}
    claims: dict[str, tuple[str, str, _Claim]] = {}
    for variable, given in lists.items():
        for index, (entry, checked) in enumerate(_checked(variable, given, ARGUMENTS[module]["argument_spec"][option])):
            if first_variables.setdefault(json.dumps(checked, sort_keys=True), variable) != variable:
                continue
            place = f"{variable}[{index}]"
            for claim in _claims(option, checked):
                # The module judges the entries within one variable.
                other_variable, other_place, other = claims.setdefault(claim.subject, (variable, place, claim))
                if other_variable != variable and other.value != claim.value:
                    raise ValueError(_contradiction(place, claim, other_place, other))
                if not claim.field:
                    joined.places.setdefault(f"{claim.subject}:", f"{place}: {claim.subject}:")
            joined.places[f"{option}[{len(joined.entries)}]"] = place
            joined.entries.append(entry)
    return joined


def _checked(variable: str, given: Any, spec: Mapping[str, Any]) -> Iterator[tuple[Any, Any]]:
    """Yield each entry as it is given, and as the module gets it. Ansible's own check would name no variable."""
    if not isinstance(given, (list, tuple, str)):
        raise ValueError(f"{variable}: {short_repr(given)} is not a list")
    entries = given if isinstance(given, tuple) else check_type_list(given)
    validator = ArgumentSpecValidator({variable: dict(spec)})
    for index, entry in enumerate(entries):
        result = validator.validate({variable: [json.loads(json.dumps(entry, default=str))]})
        if result.error_messages:
            raise ValueError(f"{variable}[{index}]: {short_repr(entry)} is invalid: {'; '.join(result.error_messages)}")
        yield entry, result.validated_parameters[variable][0]


def _claims(option: str, entry: Any) -> Iterator[_Claim]:
    if not isinstance(entry, dict):
        return
    if isinstance(entry.get("items"), list):
        for item in entry["items"]:
            yield from _claims(option, item)
    elif isinstance(entry.get("metadata"), dict):
        yield from _claims_of_object(str(entry.get("kind") or DEFAULT_KINDS.get(option, "")), entry)
    elif option == "mappings":
        field = "internal" if entry["internal"] else "endpoint"
        yield _Claim(f"floating IP {_canonical(entry['external'])}", field, _canonical(entry[field]))
    elif option == "pools" and "cidr" in entry:
        yield _Claim(f"pool {_canonical(entry['cidr'])}", "masquerade", as_flag(entry.get("masquerade")) or False)


def _claims_of_object(kind: str, item: Mapping[str, Any]) -> Iterator[_Claim]:
    metadata, spec = item["metadata"], item.get("spec")
    namespace = "" if kind in _CLUSTER_WIDE_KINDS else f"{metadata.get('namespace') or 'default'}/"
    content = {key: value for key, value in item.items() if key not in ("apiVersion", "kind", "metadata")}
    yield _Claim(f"{kind} {namespace}{metadata.get('name')}", "", [content, metadata.get("annotations") or {}])
    if kind == "IPPool" and isinstance(spec, dict):
        yield _Claim(f"pool {_canonical(spec.get('cidr'))}", "masquerade", as_flag(spec.get("natOutgoing")) or False)


def _canonical(text: Any) -> str:
    """Return an address or a network in one spelling. The module reports an invalid one."""
    try:
        return str(ipaddress.ip_network(text, strict=False) if "/" in text else ipaddress.ip_address(text))
    except (TypeError, ValueError):
        return str(text)


def _contradiction(place: str, claim: _Claim, other_place: str, other: _Claim) -> str:
    difference = "different content"
    if claim.field:
        difference = f"{claim.field}: {short_repr(claim.value)} in the first, {short_repr(other.value)} in the second"
    return f"{place} contradicts {other_place}: {claim.subject} has {difference}. Remove or change one of them"
