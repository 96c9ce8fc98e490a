# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks what can be checked if saved files lack Services, EndpointSlices or tables, as most support bundles do.

The node's own rules stand in for the objects. So they are not compared, but other rules that break them are found.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ..cluster.kinds import describe_missing, missing_kinds
from ..cluster.lenient import mappings_among
from ..cluster.own_node import own_node_name
from ..diagnosis.cause import NOT_DIAGNOSED
from ..diagnosis.diagnosis import diagnose, node_findings
from ..diagnosis.summary import Summary
from ..felix.detect.nftables_mode import configured_mode
from ..felix.detect.sources import configuration_of
from ..felix.names import TABLE
from ..felix.options import MAPPING_KEYS, CalicoOptions, FloatingIPOptions
from ..finding import Finding
from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.iptables.ownership import TABLES
from ..kube_proxy.modes import mode_of_rules
from ..kube_proxy.module import KUBE_NAT_CHAINS, cluster_for
from ..kube_proxy.objects.cluster import Cluster, read_cluster
from ..kube_proxy.programmed import ProgrammedPort, programmed_ports
from ..kube_proxy.versions import PROXY_VERSIONS
from ..messages import one_line
from ..netfilter.errors import BackendError, NetfilterError, SaveFormatError
from ..netfilter.kernel.backend import merge_backends
from ..netfilter.kernel.iptables import base_name
from ..netfilter.model import FAMILIES, IPV4
from ..netfilter.nftables.own_table import OWN_LISTS
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..netfilter.rules.save_format import Dump
from ..netfilter.saved.native_tables import undecoded_chains
from ..netfilter.saved.tools import NEEDED_TABLES
from ..node_state.from_files import SavedState, unsaved_tables
from ..node_state.parts.nft_tables import NFT_TABLES, RULESET_FILE
from ..node_state.state import NodeState
from ..reconcile.backends import PROXY_CHAINS, audit_context
from ..reconcile.definition import EarlierRuns
from ..reconcile.drift import RULES_MISSING
from ..reconcile.result import RunResult
from .calico import has_chains
from .comparison import Comparison
from .diagnosed import diagnose_node

_NOT_SHOWN = ("iptables-save cannot show {} because of native rules, and nft does not list all details. "
              "metal.nodenet.collect saves all that an audit needs")


def audit_incomplete(comparison: Comparison, node: NodeState,
                     summary: Summary) -> tuple[RunResult, list[Finding]] | None:
    """Return a result and further findings; None if nothing is missing. An error is a result, too.

    ``summary`` receives the node's facts if the findings include a diagnosis.
    """
    try:
        return _audit(comparison, node, summary)
    except (NetfilterError, ValueError) as error:
        return RunResult(error=str(error)), []


def _audit(comparison: Comparison, node: NodeState, summary: Summary) -> tuple[RunResult, list[Finding]] | None:
    if not isinstance(comparison.params, ProxyParams):
        reason = _lacking_rules_of_entries(comparison, node)
        return (RunResult(not_compared=reason), []) if reason else None
    objects, params = comparison.objects, comparison.params
    kinds = [] if objects is None or params.allow_empty else missing_kinds(objects, ("Service", "EndpointSlice"))
    reasons = [*([describe_missing("the input", kinds)] if kinds else ()),
               *filter(None, [] if mode_of_rules(node).table else [
                   _skipped_listing(node, PROXY_CHAINS) or _lacking_rules(node, NEEDED_TABLES),
                   _undecoded_rules(node)])]
    if not reasons:
        return None
    ports = programmed_ports(node)
    if kinds == ["EndpointSlice"] and len(reasons) == 1 and ports and not any(
            one.endpoints for found in ports.values() for one in found):
        # The node agrees that there are no endpoints.
        comparison = comparison._replace(params=replace(params, allow_empty=True))
        compared = comparison.compare(node)
        return compared.result, diagnose_node(comparison, node, compared, summary=summary)
    findings = node_findings(audit_context(params, (), node, PROXY_CHAINS))
    if ports:
        cluster = read_cluster(objects or (), list(PROXY_VERSIONS.values())[-1])
        findings += _missing_services(cluster, ports)
        # Virtual servers have no names.
        if all(found[0].name for found in ports.values()):
            findings += _diagnose(params, objects or (), node, ports, cluster, summary)
            reasons.append(f"Only the {sum(map(len, ports.values()))} service ports in the node's rules were checked")
    return RunResult(not_compared=". ".join(reasons)), findings


def _lacking_rules_of_entries(comparison: Comparison, node: NodeState) -> str:
    reason = _lacking_own_table(comparison, node)
    if reason or comparison.module.name in OWN_LISTS:
        return reason
    return _lacking_calico_rules(comparison, node) or _converted_calico_rules(comparison, node)


def _lacking_own_table(comparison: Comparison, node: NodeState) -> str:
    """Return a reason if the module needs the collection's own table, and the files may have left it out."""
    params = comparison.params
    if isinstance(params, FloatingIPOptions):
        is_needed = any(mapping.get(key) for mapping in mappings_among(params.mappings) for key in MAPPING_KEYS)
    else:
        is_needed = comparison.module.name in OWN_LISTS
    is_partial = isinstance(node, SavedState) and node.has_only_some_nft_tables()
    if not is_needed or OWN_TABLE in node.table_names() or (node.has(NFT_TABLES) and not is_partial):
        return ""
    return (f"the files of this node lack the output of nft list ruleset, which has the table {OWN_TABLE}. "
            "metal.nodenet.collect saves all that an audit needs")


def _lacking_calico_rules(comparison: Comparison, node: NodeState) -> str:
    """Return which rules the files lack for the dataplane that Calico seems to use; empty if they have them."""
    params = comparison.params
    if not has_chains(node, IPV4):
        if TABLE in node.table_names():
            return ""
        if reason := _skipped_listing(node, ("cali-",)):
            return reason
        if isinstance(params, CalicoOptions) and not node.has(NFT_TABLES) and _may_use_nftables(
                params, comparison.objects or (), node):
            return ("Calico may use nftables, and the files of this node lack the output of nft list ruleset. "
                    "metal.nodenet.collect saves all that an audit needs")
    return _lacking_rules(node, comparison.module.tables)


def _may_use_nftables(options: CalicoOptions, objects: Sequence[Any], node: NodeState) -> bool:
    if "dataplane" not in options.unset:
        return options.nftables
    name = own_node_name(node, options, objects)
    mode = configured_mode(configuration_of(node, objects, name))
    return mode == "enabled" or (mode == "auto" and not has_chains(node, IPV4, PROXY_CHAINS))


def _skipped_listing(node: NodeState, chains: Sequence[str]) -> str:
    """Return why the file of nft was skipped, if iptables lacks these chains. For a damaged file, that is an error."""
    if not isinstance(node, SavedState) or node.has(NFT_TABLES) or has_chains(node, IPV4, chains):
        return ""
    reason, is_damaged = node.skipped_files.get(RULESET_FILE.suffix, ("", False))
    if is_damaged:
        raise SaveFormatError(reason)
    return reason


def _lacking_rules(node: NodeState, tables: Sequence[str]) -> str:
    """Return which iptables rules a support bundle or a listing lacks; empty if it has these tables."""
    for family in FAMILIES:
        if unsaved := [name for name in unsaved_tables(node, family) if name in tables and name in NEEDED_TABLES]:
            return f"the saved files lack the {base_name(family)} table {' and '.join(unsaved)} of this node"
    try:
        found = merge_backends(node.dumps(IPV4)) if node.bundle else tables
    except BackendError as error:
        return f"{error}. metal.nodenet.collect saves all that an audit needs"
    missing = [name for name in tables if name not in found]
    return f"{node.bundle} lacks the iptables table {' and '.join(missing)} of this node" if missing else ""


def _saved_dumps(node: NodeState) -> Iterator[Dump]:
    for family in FAMILIES:
        with suppress(BackendError):
            yield from node.dumps(family).values()


def _undecoded_rules(node: NodeState) -> str:
    """Return which rules of kube-proxy only the listing of nft has, and not completely; empty if there are none."""
    chains = [chain for dump in _saved_dumps(node) for chain in undecoded_chains(dump, TABLES, "KUBE-")]
    return _NOT_SHOWN.format(f"the chain {one_line(chains[0])}") if chains else ""


def _converted_calico_rules(comparison: Comparison, node: NodeState) -> str:
    """Return a reason not to compare if only the listing of nft has Calico's chains. It lacks the names of ipsets."""
    return next((_NOT_SHOWN.format(f"Calico's chains in the table {name}") for dump in _saved_dumps(node)
                 for name in comparison.module.tables if name in dump.converted_tables
                 and any(chain.startswith("cali-") for chain in dump.tables[name].chains)), "")


def _missing_services(cluster: Cluster, ports: Mapping[str, Sequence[ProgrammedPort]]) -> Iterator[Finding]:
    served = {(one.cluster_ip, one.protocol, one.port) for found in ports.values() for one in found}
    names = sorted({one.name for family in ports for one in cluster.ports[family]
                    if (one.cluster_ip, one.key.protocol, one.port) not in served})
    if names:
        yield RULES_MISSING.finding("missing", names, module=KUBE_NAT_CHAINS.name)


def _diagnose(given: ProxyParams, items: Sequence[Any], node: NodeState,
              ports: Mapping[str, Sequence[ProgrammedPort]], cluster: Cluster, summary: Summary) -> Iterator[Finding]:
    name = own_node_name(node, given, items)
    if name not in cluster.nodes:
        yield NOT_DIAGNOSED.finding("delivery is not checked, because the addresses of the node and of its pods "
                                    "are unknown without its Node object")
    others = [one for one in items if one["kind"] not in ("Service", "EndpointSlice")]
    for family, found in ports.items():
        params = replace(given, node_name=name, families=[family], allow_empty=True,
                         mode=mode_of_rules(node).name)
        context = audit_context(params, (), node, PROXY_CHAINS)
        objects = [*others, *_as_objects(found, family)]
        detected = KUBE_NAT_CHAINS.detect(params, context, EarlierRuns({}, frozenset()), objects)
        yield from diagnose(detected, cluster_for(detected.params, objects, []), context, (), summary)


def _as_objects(ports: Sequence[ProgrammedPort], family: str) -> Iterator[dict[str, Any]]:
    """Yield the Services and EndpointSlices that lead to these ports."""
    services: dict[str, dict[str, Any]] = {}
    for index, one in enumerate({one.name: one for one in ports}.values()):
        service, _colon, port_name = one.name.partition(":")
        namespace, _slash, name = service.partition("/")
        port = {"name": port_name, "protocol": one.protocol.upper()}
        services.setdefault(service, {"kind": "Service", "metadata": {"namespace": namespace, "name": name}, "spec": {
            "clusterIP": one.cluster_ip, "ports": []}})["spec"]["ports"].append({**port, "port": one.port})
        for number in {number for _address, number in one.endpoints}:
            yield {"kind": "EndpointSlice", "addressType": family.replace("ip", "IP"), "metadata": {
                "namespace": namespace, "name": f"{name}-{index}-{number}",
                "labels": {"kubernetes.io/service-name": name}},
                "ports": [{**port, "port": number}],
                "endpoints": [{"addresses": [address]} for address, own in sorted(one.endpoints) if own == number]}
    yield from services.values()
