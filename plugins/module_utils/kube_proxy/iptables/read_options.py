# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads kube-proxy's options and version back from the rules that this package renders."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from ...netfilter.model import IPV4, IPV6
from ..options import EVERY_ADDRESS, detect_local_of
from ..versions import PROXY_VERSIONS, versions_with

# These patterns begin with a line feed instead of ^: Python finds a literal much faster in many megabytes of text.
_MARKS = (re.compile(r"\n-A KUBE-MARK-MASQ -j MARK --set-xmark (0x[0-9a-f]+)/").findall,
          re.compile(r"\n-A KUBE-POSTROUTING (?:-m mark ! --mark|-j MARK --set-xmark) (0x[0-9a-f]+)/").findall)
_cluster_ip_jump = re.compile(r'\n-A KUBE-SERVICES -d .* cluster IP" .*-j KUBE-SV[CL]-').search
#: Masquerading of traffic to cluster IPs: from other sources than pods, or of all traffic.
_masquerade = re.compile(
    r"\n-A KUBE-SV[CL]-\w+ (?:! -s (\S+) )?-d \S+ (?:! -i (\S+) )?.*-j KUBE-MARK-MASQ(?=\n)").findall
_pod_traffic = re.compile(r'\n-A KUBE-EXT-\w+ (?:-s (\S+) )?(?:-i (\S+) )?.*"pod traffic for ').findall
_node_port_jumps = re.compile(r"\n-A KUBE-SERVICES (! )?(?:-d (\S+) )?.*-j KUBE-NODEPORTS(?=\n)").findall

_forward_rules = re.compile(r"\n-A KUBE-FORWARD .*").findall

_FILTER_CHAINS = (":KUBE-SERVICES ", ":KUBE-EXTERNAL-SERVICES ", ":KUBE-FORWARD ", ":KUBE-NODEPORTS ")
_KUBELET_CHAINS = (":KUBE-KUBELET-CANARY ", ":KUBE-IPTABLES-HINT ")
_FIREWALL_COMMENT = "will be dropped by KUBE-PROXY-FIREWALL"
_any_source = re.compile(r'\n-A KUBE-FW-\w+ -m comment --comment "[^"]* loadbalancer IP" -j KUBE-EXT-').search


def options_from_rules(saves: Mapping[str, str]) -> dict[str, Any]:
    """Return the options that the rules show. ``saves``: the output of ``iptables-save`` by family.

    An option is missing in the result if no rule depends on it, for example in a cluster without Services.
    """
    saves = {family: text for family, text in saves.items() if ":KUBE-SERVICES " in text}
    # One rule that differs from the others is drift.
    marks = [int(mark, 16) for mark, _count in Counter(
        mark for text in saves.values() for pattern in _MARKS for mark in pattern(text)).most_common(1)]
    options: dict[str, Any] = {}
    if marks and _is_one_bit(marks[0]):
        options["masquerade_bit"] = marks[0].bit_length() - 1
    return {**options, **_masquerading(saves.values()), **_node_ports(saves)}


def node_port_cidrs(saves: Mapping[str, str]) -> dict[str, list[str]]:
    """Return the CIDRs on which the rules accept node ports, for each family whose rules were not flushed."""
    cidrs = {}
    for family, text in saves.items():
        jumps = _node_port_jumps(text)
        if any(negated or not address for negated, address in jumps):
            cidrs[family] = [EVERY_ADDRESS[family]]
        elif jumps or _is_intact(text):
            cidrs[family] = [address for _negated, address in jumps]
    return cidrs


def _is_intact(text: str) -> bool:
    """Return whether the table nat has the rules of iptables mode that surround the jumps to the node ports."""
    nat = text.partition("*nat\n")[2].partition("\nCOMMIT")[0]
    if not all(part in nat for part in (":KUBE-SERVICES ", ":KUBE-NODEPORTS ", "\n-A KUBE-POSTROUTING ")):
        return False
    has_services = "\n-A KUBE-SERVICES " in nat or "\n-A KUBE-SVC-" not in nat
    return has_services and " -j KUBE-NODE-PORT\n" not in nat


def accepts_invalid_packets(saves: Mapping[str, str]) -> bool:
    """Return whether kube-proxy wrote no rule that drops packets in state INVALID (``tcp_be_liberal``)."""
    rules = [rule for text in saves.values() for rule in _forward_rules(text)]
    return bool(rules) and not any("--ctstate INVALID" in rule for rule in rules)


def versions_from_rules(saves: Mapping[str, str]) -> list[str]:
    """Return the kube-proxy versions that write such rules, the oldest first; none if the rules do not tell."""
    versions = list(PROXY_VERSIONS.values())
    for family, text in saves.items():
        filter_table = text.partition("*filter\n")[2].partition("\nCOMMIT")[0]
        # Without kube-proxy, or after a flush, the absence of a chain means nothing.
        if all(chain in filter_table for chain in _FILTER_CHAINS):
            versions = versions_with(versions, **_firewall_features(text, filter_table),
                                     **_node_port_features(text, family))
    return [version.name for version in versions] if len(versions) < len(PROXY_VERSIONS) else []


def _firewall_features(text: str, filter_table: str) -> dict[str, bool]:
    """Return the fields of ``ProxyVersion`` that the rules for dropping packets show."""
    uses_mark_drop = ":KUBE-PROXY-FIREWALL " not in filter_table
    features = {"uses_mark_drop": uses_mark_drop}
    if ":KUBE-FIREWALL " not in filter_table:
        features["owns_kube_firewall"] = False
    elif not uses_mark_drop and not any(chain in text for chain in _KUBELET_CHAINS):
        features["owns_kube_firewall"] = True
    if "\n-A KUBE-FW-" in text and not uses_mark_drop:
        features["firewall_chains_end_with_comment"] = _FIREWALL_COMMENT in text
    if _any_source(text):
        features["zero_cidr_clears_source_ranges"] = False
    return features


def _node_port_features(text: str, family: str) -> dict[str, bool]:
    """Return the fields of ``ProxyVersion`` that the jumps to the node ports show."""
    jumps = _node_port_jumps(text)
    if any(negated for negated, _address in jumps):
        return {"localhost_nodeports_option": True}
    if family == IPV6 and any(not address for _negated, address in jumps):
        return {"localhost_nodeports_option": False}
    return {}


def _is_one_bit(mark: int) -> bool:
    return mark > 0 and mark & (mark - 1) == 0


def _masquerading(texts: Iterable[str]) -> dict[str, Any]:
    """Return ``masquerade_all`` and ``detect_local``, if there are rules for cluster IPs.

    If rules contradict each other, the majority decides: the others are drift.
    """
    cidrs: list[str] = []
    interface = ""
    masquerades_all = known = False
    for text in texts:
        rules = Counter(_masquerade(text))
        known = known or bool(rules) or bool(_cluster_ip_jump(text))
        if not rules:
            continue
        source = rules.most_common(1)[0][0]
        if source == ("", ""):
            masquerades_all = True
            pods = Counter(_pod_traffic(text))
            source = pods.most_common(1)[0][0] if pods else source
        cidrs += [source[0]] if source[0] else []
        interface = interface or source[1]
    if not known:
        return {}
    detect_local = detect_local_of(cidrs, interface)
    if masquerades_all and not detect_local:
        # With masquerade_all, few rules depend on detect_local.
        return {"masquerade_all": True}
    return {"masquerade_all": masquerades_all, "detect_local": detect_local}


def _node_ports(saves: Mapping[str, str]) -> dict[str, Any]:
    """Return ``nodeport_addresses`` and ``localhost_nodeports``, if there are jumps to KUBE-NODEPORTS."""
    jumps = {family: _node_port_jumps(text) for family, text in saves.items()}
    if not any(jumps.values()):
        return {}
    addresses = [address for found in jumps.values() if all(address and not negated for negated, address in found)
                 for _negated, address in found]
    options: dict[str, Any] = {"nodeport_addresses": addresses}
    if any(not address or negated for negated, address in jumps.get(IPV4, ())):
        options["localhost_nodeports"] = not any(negated for negated, _address in jumps[IPV4])
    return options
