# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises a kube-proxy that is newer than any that was recorded in its mode, and what it may have added."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from ...netfilter.kernel.programs import PROXY_PROGRAMS
from ...netfilter.model import FAMILIES
from ...netfilter.rules.text import target_of
from ...node_state.state import NodeState
from ...reconcile.definition import Detection
from ...reconcile.newer import NOT_RECORDED, NewerVersion
from ..arguments import ProxyParams
from ..iptables.chain_names import port_name_in
from ..ipvs.names import IPVS_SETS, ipvs_set
from ..mode import runs_beside_proxy
from ..options import IPTABLES, IPVS, NFTABLES
from ..versions import PROXY_VERSIONS
from .sources import NEWEST_MINOR, Source

#: The newest minor version that has recordings in each mode.
_RECORDED = {IPTABLES: 38, NFTABLES: 37, IPVS: 34}
#: The chains of all known versions and modes, and what the kubelet and kube-router name in the same way.
_IPTABLES_NAMES = (
    r"KUBE-(?:(?:SVC|SVL|SEP|FW|EXT|XLB|ROUTER|POD-FW|NWPLCY|SRC|DST|HP)-.*|(?:EXTERNAL-)?SERVICES|NODEPORTS|NODE-PORT"
    r"|POSTROUTING|FORWARD|MARK-(?:MASQ|DROP)|(?:PROXY-|SOURCE-RANGES-)?FIREWALL|(?:PROXY|KUBELET)-CANARY|IPTABLES-HINT"
    r"|HOSTPORTS|LOAD-BALANCER|IPVS-(?:OUT-)?FILTER)")
#: Rules that come and go with services, addresses and options, and do not name their service.
_IPTABLES_RULES = (r"-j (?:KUBE-(?:SVC|SVL|SEP|FW|EXT|XLB)-|KUBE-NODEPORTS$|DNAT )|^(?!.*--comment).*-j KUBE-MARK-MASQ$"
                   r"|-m ipvs |^-m set --match-set KUBE-(?:6-)?(?:CLUSTER-IP|LOAD-BALANCER) dst,dst -j ACCEPT$")
_OF_SERVICE = r"(?:service|local|external|firewall|endpoint|affinity)-[A-Z2-7]{8}-"
#: What known versions have only for some services, options or versions.
_NFTABLES_NAMES = (rf"{_OF_SERVICE}.*|nodeport-ips|mark-for-masquerade|filter-prerouting|filter-output-post-dnat"
                   r"|localhost-nodeport-reject-(?:ports|tcp|udp|sctp)")
_NFTABLES_RULES = (rf"(?:goto |@){_OF_SERVICE}|\bdnat (?:ip6? )?(?:addr \. port )?to |unallocated ClusterIPs"
                   r'|vmap @(?:service-nodeports|no-endpoint-nodeports|localhost-nodeport-reject-ports)$'
                   r'|comment "masquerade(?:"| (?:all |local )?(?:clusterIP )?traffic)')


def with_newer_version(detection: Detection[ProxyParams], sources: Sequence[Source], node: NodeState,
                       is_managed: bool = False) -> Detection[ProxyParams]:
    """Return the detection with a note and with ``newer``, if the first source that names a version has such a one.

    ``is_managed``: the node has a last-applied configuration. Without a running kube-proxy, its rules are ours.
    """
    params = detection.params
    layout, recorded = PROXY_VERSIONS[params.layout].minor, _RECORDED[params.mode]
    minor = next((source.minor for source in sources if source.minor), 0)
    is_beside = params.mode == IPVS or runs_beside_proxy(params, node)
    if minor > NEWEST_MINOR:
        text = f"layout: kube-proxy 1.{minor} is not supported yet. The rules of {layout} are used"
        is_author = is_beside or not is_managed or bool(node.programs(PROXY_PROGRAMS))
    elif is_beside and layout > f"1.{recorded}" and (minor > recorded or params.mode == IPVS):
        text = (f"{'IPVS' if params.mode == IPVS else params.mode} mode of kube-proxy {layout} is compared as its "
                f"source describes it. The newest recorded version is 1.{recorded}")
        is_author = minor > recorded
    else:
        return detection
    newer = NewerVersion(f"kube-proxy 1.{minor}", *((_is_known_in_table, _is_unknown_in_table)
                                                    if params.mode == NFTABLES else (_is_known_rule, _is_unknown_name)))
    return replace(detection, warnings=[*detection.warnings, NOT_RECORDED.message(text)],
                   newer=newer if is_author else None)


def _is_known_rule(_chain: str, rule: str) -> bool:
    if _is_unknown_name(target_of(rule)):
        return False
    return bool(port_name_in(rule) or re.search(_IPTABLES_RULES, rule)) or any(
        f'"Kubernetes {comment}"' in rule for _type, comment in IPVS_SETS.values())


def _is_unknown_name(name: str) -> bool:
    return name.startswith("KUBE-") and not re.fullmatch(_IPTABLES_NAMES, name) and not any(
        name == ipvs_set(known, family) for known in IPVS_SETS for family in FAMILIES)


def _is_known_in_table(_chain: str, rule: str) -> bool:
    return bool(re.search(_NFTABLES_RULES, rule))


def _is_unknown_in_table(name: str) -> bool:
    return not re.fullmatch(_NFTABLES_NAMES, name)
