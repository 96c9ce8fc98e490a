# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the parameters of the module ``kube_nat_chains`` and provides the states that it can apply."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache, partial
from typing import Any

from ..cluster.input import ClusterFile, cluster_objects, node_name_of, with_inline_services
from ..cluster.kinds import PROXY_KINDS, MissingKindError, describe_missing, kinds_read, missing_kinds
from ..cluster.lenient import mappings_among
from ..cluster.misspelled_input import misspelling_check
from ..cluster.mistakes import find_mistakes
from ..memo import NO_MEMO, Memo
from ..messages import first_names, short_repr
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.process import find_tool
from ..netfilter.kernel.programs import PROXY_PROGRAMS
from ..netfilter.model import FAMILIES, IPV4, IPV6
from ..netfilter.rules.addresses import family_of, parse_address
from ..node_state.state import NodeState
from ..option_table import AUTO
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane, DataplanePlan
from ..reconcile.definition import Detection, LastParams, ModuleDefinition, PlanCheck
from .arguments import ProxyParams
from .checks import nearest_names, unreachable_frontends
from .detect.detect import detect
from .detect.localhost import is_gate_on
from .detect.old_options import observed_changes
from .detect.past_runs import ORIGINS
from .iptables.chain_names import endpoint_chain
from .iptables.desired import absent_state
from .iptables.ownership import TABLES
from .mode import ModeInput, runs_beside_proxy
from .modes import mode_named, replaced_mode
from .nftables.mode import NFTABLES_MODE
from .objects.cluster import ZONE_LABEL, Cluster, Node, read_cluster
from .options import PRIMARY, ProxyOptions
from .other_proxies import other_proxies
from .programmed import programmed_ports
from .review.review import review_of, with_placeholders
from .vanished_services import vanished_services_check

TCP_BE_LIBERAL = "net/netfilter/nf_conntrack_tcp_be_liberal"
_LOOPBACK = ("127.0.0.1", "::1")
_ANY_ADDRESS = {IPV4: "0.0.0.0", IPV6: "::"}


def build(params: ProxyParams, objects: Sequence[Any] | None, context: RunContext) -> Dataplane:
    """Return the desired and the absent state for the module's parameters.

    ``objects``: those in the cluster file, if the caller has read them.

    Raises ``ValueError`` and ``NetfilterError`` for invalid input.
    """
    warnings: list[str] = []
    cluster = cluster_for(params, objects, warnings) if params.has_desired_state else None
    return provider_for(params, cluster, warnings, context)


def cluster_for(params: ProxyParams, objects: Sequence[Any] | None, warnings: list[str]) -> Cluster:
    """Read the cluster that the parameters name. See :func:`build`."""
    source = ClusterFile.of(params)
    objects = (cluster_objects(params, objects, warnings) or ()) if source else ()
    if params.has_inline_data:
        warnings += find_mistakes([*_of_kind("Service", "services", params.services or ()),
                                   *_of_kind("EndpointSlice", "endpoint_slices", params.endpoint_slices or ())],
                                  node_name_of(params.node_name))
        objects, source = with_inline_services(objects, params.services, params.endpoint_slices), None
    cluster = read_cluster(objects, params.proxy_version)
    warnings += _check_kinds(objects, source, params.allow_empty)
    lacks_slices = source is None and params.endpoint_slices is None and missing_kinds(objects, ["EndpointSlice"])
    if lacks_slices and any(cluster.ports.values()):
        warnings.append("endpoint_slices is not set, so all services reject connections. Set it to [] if you want that")
    return cluster


def provider_for(params: ProxyParams, cluster: Cluster | None, input_warnings: Sequence[str], context: RunContext,
                 memo: Memo = NO_MEMO) -> Dataplane:
    """Return the states for the module's parameters and a cluster; None for ``state: absent`` and ``gathered``.

    ``input_warnings``: those of :func:`cluster_for`. Raises ``ValueError`` and ``NetfilterError``.
    """
    node = context.node
    empty = ModeInput(params, node, _node_addresses(params.node_addresses, node), [*input_warnings], memo)
    source = empty
    if cluster is not None:
        source.warnings.extend(cluster.warnings)
        options = options_for(params, cluster, context)
        source = empty._replace(cluster=cluster, options=options)
        # The follower would repeat the check for each change, and an audit has findings of its own.
        is_follower, is_audit = memo is not NO_MEMO, not context.with_repairs
        if params.state == "present" and not (is_follower or is_audit):
            ports = {family: cluster.ports[family] for family in context.families()}
            source.warnings.extend(unreachable_frontends(ports, options))
    removes_all = (params.state, params.mode) == ("absent", AUTO)
    if removes_all and _has_only_nft(context):
        return NFTABLES_MODE.dataplane(source)
    mode = mode_named(params.mode)
    other = replaced_mode(mode, node) if params.state == "present" or removes_all else None
    return mode.dataplane(source, other.dataplane(empty) if other and not runs_beside_proxy(params, node) else None)


def _has_only_nft(context: RunContext) -> bool:
    """Return whether the node has nft, and neither iptables nor its rules."""
    return not find_tool("iptables-save") and bool(find_tool("nft")) and not context.rules_to_remove()


def health_check_addresses(params: ProxyParams, cluster: Cluster, context: RunContext) -> list[str]:
    """Return the addresses that answer the health checks of load balancers: those of node ports."""
    options = options_for(params, cluster, context)
    if not options.nodeport_addresses:
        options = replace(options, nodeport_addresses=mode_named(params.mode).default_nodeport_addresses)
    return [address for family in FAMILIES for address in (
        options.nodeport_ips(family) if options.nodeport_networks(family) else [_ANY_ADDRESS[family]])]


def facts(params: ProxyParams, node: NodeState) -> object:
    """Return what the result of a run depends on besides parameters and rules. Does not read the cluster."""
    return [_node_addresses(params.node_addresses, node), _tcp_be_liberal(params.tcp_be_liberal, node),
            node.hostname(), other_proxies(node), replaced_mode(mode_named(params.mode), node) is not None,
            # Without kube-proxy, the gate follows from the rules.
            params.localhost_gate if node.programs(PROXY_PROGRAMS) else None, params.origins]


def review(found: Detection[ProxyParams], context: RunContext, plans: Sequence[DataplanePlan]) -> dict[str, Any]:
    """Return the result ``review``, with the values of the Node object that the rules depend on."""
    params, cluster, node = found.params, None, {}
    if params.state == "present":
        cluster = with_placeholders(cluster_for(params, found.objects, []), node_name_of(params.node_name))
        options = options_for(params, cluster, context)
        node = {"name": options.node_name, "zone": options.zone, "addresses": dict(options.node_ips)}
    return {**review_of(provider_for(params, cluster, [], context), context, plans), "node": node}


def _kept(params: ProxyParams, plan: DataplanePlan) -> dict[str, Any]:
    return {**mode_named(params.mode).kept_in(plan, params.proxy_version), ORIGINS: params.origins}


def _input_check(params: ProxyParams, objects: Sequence[Any] | None, context: RunContext,
                 last_params: LastParams) -> PlanCheck:
    _refuse_forgotten_slices(params, objects or (), context.node)
    checks = [make(params, objects, context, last_params) for make in (misspelling_check, vanished_services_check)]

    def check_all(plans: Sequence[DataplanePlan]) -> None:
        for check in filter(None, checks):
            check(plans)

    return check_all


def _refuse_forgotten_slices(params: ProxyParams, objects: Sequence[Any], node: NodeState) -> None:
    """Raise ``ValueError`` if inline Services would lose their endpoints only because no input has EndpointSlices."""
    if params.state != "present" or not params.services or params.endpoint_slices is not None:
        return
    if "EndpointSlice" in kinds_read(objects):
        return
    listed = {f"{metadata.get('namespace') or 'default'}/{metadata.get('name')}"
              for metadata in mappings_among([item.get("metadata") for item in params.services])}
    served = {port.name.partition(":")[0] for ports in programmed_ports(node).values() for port in ports
              if port.endpoints}
    if lost := sorted(listed & served):
        raise ValueError(f"endpoint_slices is not set, so {first_names(lost)} would lose all endpoints, and reject "
                         "connections. Nothing was written. Set it to [] if you want that")


def needed_kinds(found: Detection[ProxyParams], read: set[str], _context: RunContext) -> Iterator[str]:
    """Yield the kinds without which an audit has no verdict."""
    if found.params.has_inline_data:
        return
    yield from ("Service", "EndpointSlice")
    if "Node" not in read and _depends_on_node(found.params, found.objects or ()):
        yield "Node"


def _depends_on_node(params: ProxyParams, objects: Sequence[Any]) -> bool:
    """Return whether kube-proxy's rules depend on the address or the zone in the Node object."""
    if PRIMARY in (params.nodeport_addresses or mode_named(params.mode).default_nodeport_addresses):
        return True
    for item in mappings_among(objects):
        if any(spec.get("loadBalancerSourceRanges") for spec in mappings_among([item.get("spec")])):
            return True
        if params.node_labels is None and any(one.get("hints") for one in mappings_among(item.get("endpoints"))):
            return True
    return False


# --- parameters ---

def _of_kind(kind: str, option: str, objects: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the objects of an option with their kind, which they may omit."""
    for index, item in enumerate(objects):
        if item.get("kind", kind) != kind:
            raise NetfilterError(f"{option}[{index}].kind: {short_repr(item['kind'])} is not {kind}")
    return [{**item, "kind": kind} for item in objects]


def _check_kinds(objects: Sequence[Any], source: ClusterFile | None, allow_empty: bool) -> list[str]:
    """Return warnings about kinds without objects. Raise an error if no service would work without them."""
    missing = missing_kinds(objects, PROXY_KINDS)
    lacks_services = "Service" in missing or (source is not None and "EndpointSlice" in missing)
    text = describe_missing(f"cluster: {source.path}", missing) if source else "services: no Service found"
    if lacks_services and not allow_empty:
        raise MissingKindError(text, "Without them, no service would work on this node")
    if source and missing == ["Node"]:
        return [f"{text}. Without Nodes, zone and addresses of this node are unknown"]
    return []


def options_for(params: ProxyParams, cluster: Cluster, context: RunContext) -> ProxyOptions:
    """Convert the module's parameters, with defaults from the Node object and the node."""
    on_node = params.state != "rendered"
    if not on_node and params.node_addresses is None and params.nodeport_addresses not in ([], [PRIMARY]):
        raise NetfilterError("node_addresses: state rendered does not read the addresses of a node, but "
                             "nodeport_addresses needs them. Set node_addresses")
    node_name = node_name_of(params.node_name)
    node = cluster.nodes.get(node_name)
    zone = node.zone if node else ""
    if params.node_labels is not None:
        zone = str(params.node_labels.get(ZONE_LABEL, ""))
    detect_local = params.detect_local or {"mode": "cluster_cidr", "cidrs": [], "interface": None}
    cidrs = params.pod_cidrs
    if detect_local["mode"] == "node_cidr" and not cidrs:
        cidrs = _pod_cidrs(node_name, cluster.nodes)
    return ProxyOptions(
        version=cluster.version,
        node_name=node_name,
        zone=zone,
        node_ips=node.node_ips if node else {},
        local_addresses=_node_addresses(params.node_addresses, context.node),
        nodeport_addresses=params.nodeport_addresses,
        localhost_nodeports=params.localhost_nodeports,
        localhost_gate=cluster.version.nftables_localhost_gate is not None and is_gate_on(params, context),
        detect_local=detect_local["mode"],
        cidrs=cidrs,
        interface=detect_local["interface"] or "",
        masquerade_all=params.masquerade_all,
        masquerade_bit=params.masquerade_bit,
        random_fully=params.random_fully != "disabled",
        tcp_be_liberal=_tcp_be_liberal(params.tcp_be_liberal, context.node),
        provide_mark_drop=params.provide_mark_drop,
        allowed_external_ips=params.allowed_external_ips,
        foreign_mark_mask=_mask(params.foreign_mark_mask),
        is_programmed=partial(_is_programmed, lru_cache(maxsize=None)(partial(_proxy_chains, params, context))),
    )


def _is_programmed(chains: Callable[[], frozenset[str] | None], *endpoint: str) -> bool:
    found = chains()
    return found is None or endpoint_chain(*endpoint) in found


def _proxy_chains(params: ProxyParams, context: RunContext) -> frozenset[str] | None:
    """Return the chains of a kube-proxy that this run does not replace; None if there is none."""
    if not runs_beside_proxy(params, context.node):
        return None
    return frozenset(name for one in context.rules() if "nat" in one.dump.tables
                     for name in one.dump.tables["nat"].chains)


def _pod_cidrs(node_name: str, nodes: Mapping[str, Node]) -> Sequence[str]:
    node = nodes.get(node_name)
    if node is None or not node.pod_cidrs:
        problem = (f"Node {short_repr(node_name)} has no podCIDRs" if node
                   else f"there is no Node {nearest_names(node_name, nodes)}")
        raise NetfilterError(f"detect_local: mode node_cidr needs the pod CIDRs of the node, but {problem}. Correct "
                             "node_name, or set detect_local.cidrs")
    return node.pod_cidrs


def _node_addresses(given: Sequence[str] | None, node: NodeState) -> list[str]:
    """Return the given addresses in canonical form and loopback addresses; by default those of the node."""
    if given is None:
        return node.addresses() or list(_LOOPBACK)
    # ProxyOptions reports invalid addresses.
    addresses = [parse_address(text).text if family_of(text) else text for text in given]
    return [*addresses, *(address for address in _LOOPBACK if address not in addresses)]


def _tcp_be_liberal(given: bool | None, node: NodeState) -> bool:
    """Return the given value; by default that of the node's sysctl."""
    return node.sysctl(TCP_BE_LIBERAL) not in ("", "0") if given is None else given


def _mask(text: str) -> int:
    try:
        return int(text, 0)
    except ValueError:
        raise NetfilterError(f"foreign_mark_mask: {short_repr(text)} is not a number such as 0xffff0000") from None


KUBE_NAT_CHAINS = ModuleDefinition(
    "kube_nat_chains", ProxyParams, TABLES, build, partial(absent_state, shared_with_kubelet=True), detect,
    needed_kinds, refuses_empty=True, has_services=True, facts=facts, review=review, kept=_kept,
    observed_changes=observed_changes, input_check=_input_check)
