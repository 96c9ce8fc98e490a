# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Where the tools that make support bundles put the files that an audit needs."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NamedTuple

#: What a file can have besides the parts of a node in ``node_state/saved_names.py``.
OBJECTS, HOSTNAME, ADDRESSES = "objects", "hostname", "addresses"
_CALICO = r"(?:ippool|bgpconfiguration|felixconfiguration|clusterinformation)s\.crd\.projectcalico\.org"
_RUN = r"host-collectors/(?:(?P<node>[^/]+)/)?run-host/"
_NODE = r"nodes/(?P<node>[^/]+)/"
_SOS = r"sos_commands/(?:firewall_tables|networking)/"


class Layout(NamedTuple):
    """Patterns for paths, from the top directory of a bundle. The group ``node`` is the name of a node."""

    #: Paths that only this tool writes.
    sign: str
    parts: Mapping[str, str]


LAYOUTS = {
    "sosreport": Layout(r"sos_commands/.*", {
        HOSTNAME: r"sos_commands/(?:host|general)/hostname",
        "iptables-save": _SOS + r"iptables_(?:-t_\w+_-nvL|-vnxL)",
        "ip6tables-save": _SOS + r"ip6tables_(?:-t_\w+_-nvL|-vnxL)",
        "nft": _SOS + r"nft_(?:-a_)?list_ruleset", "sysctl": r"sos_commands/kernel/sysctl_-a",
        "ipvsadm-save": r"sos_commands/ipvs/ipvsadm_-Ln", "ip-addr": _SOS + r"ip_-o_addr",
        "ip-addresses.json": _SOS + r"ip_-d_address", "ip-link.json": _SOS + r"ip_-s_-d_link",
        "ip-route.json": _SOS + r"ip_(?:-6_)?route_show_table_all", "ip-rule.json": _SOS + r"ip_-4_rule(?:_list)?",
        "ip6-rule.json": _SOS + r"ip_-6_rule(?:_list)?", "ip-neigh.json": _SOS + r"ip_-s_-s_neigh_show",
        "bridge-fdb.json": _SOS + r"bridge_-s_-s_-d_-t_fdb_show",
        OBJECTS: r"sos_commands/kubernetes/.*_get_-o_json_(?:[^/]*_)?(?:node|service|endpointslice|pod|configmap)s"}),
    "troubleshoot.sh": Layout(r"(?:cluster-resources|host-collectors)/.*", {
        HOSTNAME: r"host-collectors/system/hostos_info\.json",
        "iptables-save": _RUN + r"iptables(?:-nft|-legacy)?-save\.txt",
        "ip6tables-save": _RUN + r"ip6tables(?:-nft|-legacy)?-save\.txt",
        "nft": _RUN + r"nft[\w-]*ruleset\.txt", "ipset-save": _RUN + r"ipset(?:-list|-save)?\.txt",
        "sysctl": _RUN + r"sysctl\.txt", "ipvsadm-save": _RUN + r"ipvsadm\.txt",
        OBJECTS: r"cluster-resources/(?:nodes|(?:service|endpointslice|pod)s/[^/]+|configmaps/kube-system"
                 rf"|custom-resources/{_CALICO}|(?:node|service|endpointslice)s-errors)\.json"}),
    "Rancher's log collector": Layout(r"systeminfo/hostname|networking/iptablessave", {
        HOSTNAME: r"systeminfo/hostname", "iptables-save": r"networking/iptablessave",
        "ip6tables-save": r"networking/ip6tablessave", "nft": r"networking/nft_ruleset",
        "ipvsadm-save": r"networking/ipvsadm", "ip-addr": r"networking/ipaddrshow",
        "ip-route.json": r"networking/iproute", "ip-rule.json": r"networking/iprule",
        "ip6-rule.json": r"networking/ipv6rule", "ip-neigh.json": r"networking/ipneighbour",
        "sysctl": r"systeminfo/sysctla", OBJECTS: r"\w+/kubectl/(?:nodes\.json|cluster-info_dump)"}),
    "calicoctl node diags": Layout(r"ipv4_tables|ipv4_route", {
        HOSTNAME: r"hostname", "iptables-save": r"ipv4_tables", "ip6tables-save": r"ipv6_tables",
        "ipset-save": r"ipsets|ipset_container", "nft": r"nft_ruleset"}),
    "calicoctl cluster diags": Layout(r"cluster/kubernetes/nodes\.txt|nodes/[^/]+/ipset-list\.txt", {
        "iptables-nft-save": _NODE + r"iptables-nft-save\.txt",
        "iptables-legacy-save": _NODE + r"iptables-legacy-save\.txt", "iptables-save": _NODE + r"iptables-save\.txt",
        "ipset-save": _NODE + r"ipset-list\.txt", "nft": _NODE + r"nft-ruleset\.txt",
        OBJECTS: rf"cluster/(?:kubernetes/(?:node|service|endpointslice|pod|configmap)s|crd/{_CALICO})\.yaml"}),
    "microk8s inspect": Layout(r"k8s/cluster-info-dump|network/iptables-S", {
        ADDRESSES: r"network/(?:ip-addr|ifconfig)", "iptables-save": r"network/iptables(?:-S)?",
        OBJECTS: r"k8s/cluster-info-dump"}),
    "kubectl cluster-info dump": Layout(r"kube-system/replication-controllers\.(?:json|yaml)", {
        OBJECTS: r"(?:nodes|[^/]+/(?:service|endpointslice|pod)s)\.(?:json|yaml)"}),
}

#: Other archives in a directory are not opened. They can be old copies of its files.
is_bundle_archive = re.compile(
    r"(?:^|/)(?:(?:sosreport|sos-collector|support-bundle|diags|calico-diagnostics|inspection-report)[^/]*"
    r"|[^/]*-\d{4}-\d\d-\d\d_\d\d_\d\d_\d\d)\.(?:tar|tgz|tar\.(?:gz|xz|bz2)|zip)$").search
has_objects_name = re.compile(r"\.(?:json|jsonl|ndjson|ya?ml|txt)(?:\.gz)?$", re.IGNORECASE).search
_is_of_layout = re.compile("(?:^|/)(?:{})$".format("|".join(
    pattern.replace("?P<node>", "") for layout in LAYOUTS.values() for pattern in layout.parts.values()))).search


def may_be_needed(name: str) -> bool:
    """Return whether a file of an archive has to be unpacked. Its layout is known only at the end."""
    # That file imports all readers of a node, and most runs have no bundle.
    from ....module_utils.node_state.saved_names import split_name

    if has_objects_name(name) and not name.endswith("/logs.txt"):
        return True
    return bool(_is_of_layout(name) or split_name(name.rpartition("/")[2]))
