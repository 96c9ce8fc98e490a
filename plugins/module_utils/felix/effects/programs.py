# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises the program that has written a rule, and knows how to switch its masquerading off."""

from __future__ import annotations

import re
from typing import NamedTuple

from ...trace.model.packets import Step


class RuleAuthor(NamedTuple):
    """A program that writes rules."""

    name: str
    #: A pattern for the table, the chain and the text of its rules, which are joined by spaces.
    sign: str = ""
    #: How to switch its masquerading off; empty if that is not known.
    switch: str = ""
    #: Whether it writes a rule for each pod that starts.
    has_rule_per_pod: bool = False


_OTHER = RuleAuthor("another program")
_AUTHORS = (
    RuleAuthor("this collection", r"^(?:ip6? )?nodenet "),
    RuleAuthor("flannel", r"FLANNEL-|flannel-ipv|flanneld",
               'start flanneld with --ip-masq=false, set "ipMasq": false in the delegate of its CNI configuration, and '
               "reboot the node, because the old rules stay. The flannel inside k3s has no such option"),
    RuleAuthor("kube-router", r"KUBE-ROUTER-|kube-router-|kube-bridge", "start it with --enable-pod-egress=false"),
    RuleAuthor("Cilium", r"CILIUM_", "set enable-ipv4-masquerade and enable-ipv6-masquerade to false"),
    RuleAuthor("kindnetd of kind", r"KIND-MASQ", "create the cluster with disableDefaultCNI and another CNI"),
    RuleAuthor("kindnet", r"kindnet", "start it with --masquerading=false"),
    RuleAuthor("Antrea", r"ANTREA-",
               "set noSNAT: true only if its trafficEncapMode is noEncap. In the default mode, encap, its agent does "
               "not start with that option, so give the pods their address with an Egress of Antrea"),
    RuleAuthor("Kube-OVN", r" OVN-", "set natOutgoing: false in its Subnet"),
    RuleAuthor("the CNI plugin bridge or ptp", r" CNI-[0-9a-f]{24} |cni_plugins_masquerade",
               'set "ipMasq": false in the CNI configuration, and start the pods again', has_rule_per_pod=True),
    RuleAuthor("ip-masq-agent", r" IP-MASQ", "add 0.0.0.0/0 to its nonMasqueradeCIDRs"),
    RuleAuthor("the VPC CNI of AWS", r"AWS-SNAT", "set AWS_VPC_K8S_CNI_EXTERNALSNAT=true"),
    RuleAuthor("Weave Net", r" WEAVE"),
    RuleAuthor("firewalld", r"^inet firewalld |^ip6? firewalld ", "remove the masquerade of its zone or policy"),
    RuleAuthor("ufw", r" ufw6?-"),
    RuleAuthor("Docker", r" DOCKER"),
    RuleAuthor("Calico", r"^\S+ (?:\w+-)?cali-"),
    RuleAuthor("kube-proxy", r" KUBE-(?:FORWARD|POSTROUTING|FIREWALL) "),
)
#: The chains in which Felix and kube-router enforce network policies.
_is_policy_chain = re.compile(r"(?:filter-)?cali-(?:[ft]w|p[io]|pr[io]|g[io])-|KUBE-(?:POD-FW|NWPLCY)-").match


def author_of(step: Step) -> RuleAuthor:
    """Return the program of a rule."""
    text = f"{step.table} {step.chain} {step.rule} "
    return next((author for author in _AUTHORS if re.search(author.sign, text)), _OTHER)


def is_of_policy(step: Step) -> bool:
    """Return whether a network policy has asked for a rule."""
    return bool(_is_policy_chain(step.chain))
