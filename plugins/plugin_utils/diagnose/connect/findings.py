# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts what the nodes have measured to findings, and adds both to an audit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from ....module_utils.diagnosis.summary import NODE, Summary
from ....module_utils.finding import BROKEN, NOTE, WARNING, Code, Finding, merge_subjects
from ....module_utils.netfilter.model import IPV6
from ..across.mtu import LARGE_PACKETS_LOST
from ..report.audit import Audit, with_findings
from .expectations import Expectations
from .judge import advice_for
from .measurement import NOT_MEASURED, TO_SERVICE, Measurement, PlacedLoss, Result, losses_in, measurements_in
from .observed import Place

PATH_FAILS = Code(
    "path-fails", BROKEN, "with `nodenet_connect`: real connections to pods fail, although rules and routes let them "
    "pass. The finding belongs to the node at which the packets are lost",
    "Check firewalls, security groups and source address checks between the nodes, in both directions. "
    "metal.nodenet.explain with nodenet_connect shows where a connection is lost")
#: The audit reports the same code if the links of the nodes show the cause.
MEASURED_MTU = LARGE_PACKETS_LOST._replace(fix=(
    "Lower the MTU of the pods in the configuration of the CNI, or raise that of the network between the nodes. Let "
    "the ICMP errors \"fragmentation needed\" and \"packet too big\" pass"))
DNS_SILENT = Code(
    "dns-silent", BROKEN, "with `nodenet_connect`: the DNS of the cluster does not answer real queries of pods",
    "Check the pods of the DNS and their logs, and whether UDP passes between the nodes")
DOUBTFUL = Code(
    "connection-doubtful", WARNING, "with `nodenet_connect`: a real connection has failed, or the DNS has answered "
    "with an error, but an outage is not certain",
    "Ask metal.nodenet.explain about this connection with nodenet_connect, with both nodes in the run")
NOT_CONNECTED = Code(
    "not-connected", NOTE, "with `nodenet_connect`: a connection could not be tried, or its result proves nothing",
    "To test a particular pair of pods, use metal.nodenet.explain with nodenet_connect")


def with_measurements(audit: Audit, by_host: Mapping[str, Summary]) -> Audit:
    """Return an audit with further topics of summaries, and with the findings that follow from them."""
    expectations = Expectations(audit)
    by_host = {host: summary for host, summary in by_host.items() if host in audit.hosts}
    summaries = {**audit.summaries, **{host: {**summary, **audit.summaries.get(host, {})}
                                       for host, summary in by_host.items()}}
    hosts = {summary.get(NODE): host for host, summary in summaries.items()}
    findings: dict[str, list[Finding]] = {host: [] for host in by_host}
    placed = _alarms(by_host)
    blamed = _blamed([loss for _node, _family, loss in placed])
    for (node, family, loss), culprit in zip(placed, blamed):
        ends = hosts[node], hosts.get(loss.peer or max(loss.nodes, key=node.__ne__), "")
        if not expectations.explains(*ends, Measurement(loss.peer, Result.STOPPED if loss.code else loss.result)):
            findings[hosts[culprit]].append(_of_loss(loss, family, culprit))
    for host, summary in by_host.items():
        # If the audit has named the cause, the advice for paths without one would mislead.
        explained = [measured for _family, measured in measurements_in(summary)
                     if expectations.explains(host, hosts.get(measured.peer, ""), measured)]
        known = [*explained, *_with_known_place(summary, placed, blamed)]
        findings[host] += _findings(summary, known)
        for node, finding in _of_large_packets(summary, known):
            findings[hosts[node]].append(finding)
    return with_findings(audit._replace(summaries=summaries),
                         {host: merge_subjects(of_host).values() for host, of_host in findings.items()})


def _alarms(by_host: Mapping[str, Summary]) -> list[tuple[str, str, PlacedLoss]]:
    """Return the losses that get a finding, each after the sending node and the family."""
    return [(summary[NODE], family, loss) for summary in by_host.values() for family, loss in losses_in(summary)
            if _is_alarm(loss)]


def _is_alarm(loss: PlacedLoss) -> bool:
    if loss.result == Result.STOPPED:
        # The audit has already judged a rule that closes a cluster IP.
        return bool(loss.peer or loss.is_dns) and not loss.is_large
    return loss.result in (Result.FAILS, Result.PROBABLY_FAILS) and not loss.is_large


def _blamed(losses: Sequence[PlacedLoss]) -> list[str]:
    """Return the node that gets each finding. Of two, it is the one with losses to more nodes, or else the sender."""
    pairs = {frozenset(loss.nodes) for loss in losses}
    counts = Counter(node for pair in pairs for node in pair)
    return [max(loss.nodes, key=counts.__getitem__) for loss in losses]


def _with_known_place(summary: Summary, placed: Sequence[tuple[str, str, PlacedLoss]],
                      blamed: Sequence[str]) -> Iterator[Measurement]:
    """Yield the failures of a node that were followed, and those that share an end with a certain loss."""
    culprits = {(family, culprit) for (_node, family, loss), culprit in zip(placed, blamed)
                if loss.result == Result.FAILS}
    for family, measured in measurements_in(summary):
        if measured.result not in (Result.FAILS, Result.PROBABLY_FAILS, Result.STOPPED, Result.UNCLEAR):
            continue
        alike = [node for node, of_family, loss in placed if of_family == family and loss.peer == measured.peer
                 and (loss.peer or loss.is_dns) and (loss.result == Result.FAILS or measured.result != Result.FAILS)]
        # All nodes ask the same DNS, and only some of them are in the sample.
        is_followed = summary[NODE] in alike or (bool(alike) and not measured.peer)
        if is_followed or (measured.peer and culprits & {(family, summary[NODE]), (family, measured.peer)}):
            yield measured


def _of_loss(loss: PlacedLoss, family: str, culprit: str) -> Finding:
    over = " over IPv6" if family == IPV6 else ""
    what = "queries to the cluster's DNS" if loss.is_dns else "connections"
    is_between = loss.place == Place.BETWEEN and len(loss.nodes) > 1
    # The subjects name the other nodes, so that one cause is one finding.
    detail = f"packets are lost between {culprit} and other nodes" if is_between else loss.detail
    code = DNS_SILENT if loss.is_dns else PATH_FAILS
    if loss.result != Result.FAILS:
        code = DOUBTFUL
    symptom = f"real {what}{over} fail"
    finding = code.finding(f"{symptom}: {detail}", [loss.title]).caused_by(detail, symptom)
    return finding if loss.result == Result.STOPPED else finding._replace(fix=loss.fix or advice_for(loss.place))


def _findings(summary: Summary, explained: Sequence[Measurement]) -> Iterator[Finding]:
    for reason in summary.get(NOT_MEASURED, {}).values():
        yield NOT_CONNECTED.finding(f"no real connection was tried: {reason}")
    for measured in (Measurement.from_json(fields) for rows in summary.get(TO_SERVICE, {}).values() for fields in rows):
        if measured.result in (Result.UNCLEAR, Result.DENIED, Result.STOPPED):
            yield NOT_CONNECTED.finding(f"no real connection from {'a pod' if measured.source else 'the node itself'} "
                                        f"proves the cluster IP {measured.destination}: {measured.detail}")
    measurements = measurements_in(summary)
    kinds = {bool(measured.peer) for _family, measured in measurements}
    if kinds == {True}:
        yield NOT_CONNECTED.finding("no real DNS query was sent: the cluster has no DNS Service with ready endpoints "
                                    "that are all its own")
    elif kinds == {False}:
        yield NOT_CONNECTED.finding("no real connection between pods was tried: no other node has a pod that is a "
                                    "ready TCP endpoint")
    for family, measured in measurements:
        over = " over IPv6" if family == IPV6 else ""
        if measured in explained:
            continue
        if not measured.peer:
            yield from _of_dns(measured, over)
        else:
            yield from _of_peer(measured, over, f"{summary[NODE]} to {measured.peer}")


def _of_large_packets(summary: Summary, explained: Sequence[Measurement]) -> Iterator[tuple[str, Finding]]:
    """Yield the findings for full-sized packets, each after the node that has lost them, or else after the sender."""
    for family, measured in measurements_in(summary):
        have_vanished = measured.result == Result.WORKS and measured.large not in (Result.WORKS, Result.UNTESTED)
        if not have_vanished or measured in explained:
            continue
        over, pair = " over IPv6" if family == IPV6 else "", f"{summary[NODE]} to {measured.peer}"
        code = {Result.FAILS: MEASURED_MTU, Result.PROBABLY_FAILS: DOUBTFUL}.get(measured.large, NOT_CONNECTED)
        if loss := _large_loss(summary, family, measured.peer):
            yield loss.nodes[0], code.finding(f"full-sized packets between pods{over} vanish: {loss.detail}",
                                              [pair])._replace(fix=loss.fix)
        else:
            yield summary[NODE], code.finding(f"the path between pods{over} has a smaller MTU than the pods: "
                                              f"{measured.large_detail}", [pair])


def _large_loss(summary: Summary, family: str, peer: str) -> PlacedLoss | None:
    return next((loss for of_family, loss in losses_in(summary)
                 if loss.is_large and (of_family, loss.peer) == (family, peer)), None)


def _of_dns(measured: Measurement, over: str) -> Iterator[Finding]:
    if measured.result == Result.FAILS:
        yield DNS_SILENT.finding(f"real queries of pods to the cluster's DNS at {measured.destination} fail: "
                                 f"{measured.detail}")
    elif measured.result in (Result.PROBABLY_FAILS, Result.STOPPED, Result.ERRORS):
        yield DOUBTFUL.finding(f"real queries to the cluster's DNS{over} fail: {measured.detail}")
    elif measured.result != Result.WORKS:
        yield NOT_CONNECTED.finding(f"no real query proves that the cluster's DNS answers{over}: {measured.detail}")


def _of_peer(measured: Measurement, over: str, pair: str) -> Iterator[Finding]:
    if measured.result == Result.FAILS:
        yield PATH_FAILS.finding(f"real connections between pods{over} fail ({measured.detail}), although the rules "
                                 "and routes of both nodes let them pass", [pair])
    elif measured.result in (Result.PROBABLY_FAILS, Result.STOPPED):
        yield DOUBTFUL.finding(f"real connections between pods{over} fail: {measured.detail}", [pair])
    elif measured.result != Result.WORKS:
        yield NOT_CONNECTED.finding(f"no real connection proves the path between pods{over}: {measured.detail}", [pair])
    elif measured.large == Result.UNTESTED:
        yield NOT_CONNECTED.finding(f"full-sized packets{over} were not tested, because echo requests between the "
                                    "pods get no reply", [pair])
