# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the floating IPs whose pod no node has, or several nodes have.

Nodes are read one after the other, so a pod that restarts or moves can seem to be on none of them, or on two. The first
look therefore gives only a suspicion. ``audit/second_look.py`` lets the nodes be read again, and notes the suspicions
in their summaries. One that both looks have is a fault.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.audit.link_answers import CONTESTED
from ....module_utils.audit.mapping_pods import TOPIC, MappedPod, PodPresence
from ....module_utils.diagnosis.summary import Summary
from ....module_utils.felix.effects.warnings import WITHOUT_EFFECT
from ....module_utils.finding import BROKEN, NOTE, WARNING, Code, Finding
from ....module_utils.messages import first_names
from ....module_utils.reconcile.differences import ANNOUNCEMENT

#: The topic with the ``key`` of each suspicion after which a node was read again.
FIRST_LOOK = "suspicions_of_first_look"
POD_MISSING = Code(
    "floating-ip-without-pod", BROKEN, "no node has the pod that a floating IP names, also at a second look",
    "Start the pod on a node that has the mapping, correct its name in the mapping, or remove the mapping")
POD_TWICE = Code(
    "floating-ip-pod-twice", BROKEN, "several nodes have the pod that a floating IP names, also at a second look. A "
    "deleted pod keeps running if the kubelet of its node is down",
    "kubectl get pod -o wide shows the node of the real pod. On the other node, start the kubelet, or end the old pod "
    "with crictl stopp. The address then follows without a write")
POD_MAY_BE_TWICE = Code(
    "floating-ip-pod-moving", WARNING, "several nodes had the pod of a floating IP, and no second look confirms that",
    "Run metal.nodenet.verify on these nodes together")
POD_UNKNOWN = Code(
    "floating-ip-pod-unknown", NOTE, "the audit has not found the pod of a floating IP, and cannot tell whether a node "
    "has it", "Run metal.nodenet.verify on all nodes together")


class Suspicion(NamedTuple):
    """A floating IP whose pod is not on exactly one node."""

    address: str
    pod: str
    #: The hosts that have the pod; if there are none, all that have the mapping.
    hosts: Sequence[str]
    is_missing: bool
    #: Those of ``hosts`` whose pods are unknown.
    unknown: Sequence[str] = ()

    @property
    def key(self) -> str:
        """A text that is equal if another look has seen the same. A host that has failed since then changes it."""
        return " ".join([self.address, self.pod, *([f"none of {len(self.hosts)}"] if self.is_missing else self.hosts)])


def suspicions_in(by_host: Mapping[str, Summary]) -> Iterator[Suspicion]:
    """Yield the suspicions. An address with several mappings needs only one of their pods."""
    places: dict[tuple[str, str], dict[str, PodPresence]] = defaultdict(dict)
    for host, summary in sorted(by_host.items()):
        for address, pod, presence in map(MappedPod.from_json, summary.get(TOPIC, {}).get("", ())):
            places[address, pod][host] = presence
    served = {address for (address, _pod), hosts in places.items() if PodPresence.HERE in hosts.values()}
    for (address, pod), hosts in places.items():
        if address not in served:
            yield Suspicion(address, pod, list(hosts), True, _with(hosts, PodPresence.UNKNOWN))
        elif len(with_pod := _with(hosts, PodPresence.HERE)) > 1:
            yield Suspicion(address, pod, with_pod, False)


def _with(hosts: Mapping[str, PodPresence], presence: PodPresence) -> list[str]:
    return [host for host, shown in hosts.items() if shown == presence]


def pod_findings(by_host: Mapping[str, Summary]) -> Iterator[tuple[str, Finding]]:
    """Yield the findings, each after its host."""
    for suspicion in suspicions_in(by_host):
        is_confirmed = all(suspicion.key in by_host[host].get(FIRST_LOOK, {}).get("", ()) for host in suspicion.hosts)
        finding = _finding(suspicion, is_confirmed).about([suspicion.address])
        yield from ((host, finding) for host in suspicion.hosts)


def _finding(suspicion: Suspicion, is_confirmed: bool) -> Finding:
    pod = f"the pod {suspicion.pod} of the floating IP"
    if not suspicion.is_missing:
        text = f"{first_names(suspicion.hosts)} each have {pod}"
        if is_confirmed:
            return POD_TWICE.finding(f"{text}, so its clients can get to a deleted pod")
        return POD_MAY_BE_TWICE.finding(f"{text}, unless it has moved between their reads")
    if suspicion.unknown:
        return POD_UNKNOWN.finding(f"it is unknown whether a node has {pod}, because the pods of "
                                   f"{first_names(suspicion.unknown)} are unknown")
    if is_confirmed:
        return POD_MISSING.finding(f"no node with the mapping has {pod}, also at a second look")
    return POD_UNKNOWN.finding(f"no audited node has {pod}. Whether another one has it is unknown, because this audit "
                               "has not read all nodes, or only once")


def without_symptoms(findings: Sequence[Finding]) -> Sequence[Finding]:
    """Return the findings of a host without those that a second pod causes. Their fixes would not work."""
    addresses = {address for finding in findings if finding.code == POD_TWICE.name for address in finding.subject}
    if not addresses:
        return findings
    announcements, kept = {ANNOUNCEMENT + address for address in addresses}, []
    for finding in findings:
        symptoms = addresses if finding.code in (CONTESTED.name, WITHOUT_EFFECT.name) else announcements
        others = [name for name in finding.subject if name not in symptoms]
        if others or not finding.subject:
            kept.append(finding.about(others, finding.total - len(finding.subject) + len(others)))
    return kept
