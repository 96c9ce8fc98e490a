# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns a question about a name in DNS into one about the address that the source gets for it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any

from ....module_utils.diagnosis.cause import Cause, Status
from ....module_utils.diagnosis.pod_network.evidence import open_cause
from ....module_utils.finding import BROKEN, Code
from ....module_utils.messages import first_names
from ....module_utils.probes.model import TRIES, NameQuery, ProbeRequest, ProbeResponse, Resolution
from ....module_utils.probes.resolver import NOT_FOUND
from ....module_utils.probes.series import RATE_LIMIT_HINT
from ..connect.findings import DNS_SILENT
from .path.follow import Follower
from .question.addresses import read_addresses
from .question.names import Names, family_at, identifies_host
from .question.question import Question

WRONG_NAME = Code(
    "wrong-name", BROKEN, "only from `explain` with a name in DNS: the source gets no usable address for it, or that "
    "of a wildcard in a search domain", "Check the name, its records, and the resolv.conf of the source")
_DOMAIN = "cluster.local"


class NameLookup:
    """A name that the source's node has to resolve. ``question``: the one about the name."""

    def __init__(self, names: Names, question: Question, items: Sequence[Any]) -> None:
        self._names, self._question, self._name = names, question, names.target.host_name
        pod, self.node = question.source.pod, question.source.node
        ports = read_addresses(items).ports[question.frontend.family]
        domains = [f"{pod.namespace if pod else 'default'}.svc.{_DOMAIN}", f"svc.{_DOMAIN}", _DOMAIN]
        query = NameQuery(self._name, question.address,
                          sorted({port.cluster_ip for port in ports if port.is_cluster_dns}), domains)
        self.request = ProbeRequest(query=query, uids={"": pod.uid} if pod and pod.is_host_network else question.uids)

    def follower(self, response: ProbeResponse | str, look_up: Callable[[Names], Question]) -> Follower:
        """Return what follows the connection. ``response``: the node's, or why it has none. Raises ``ValueError``."""
        if isinstance(response, str) or response.resolution is None:
            return self._ended(open_cause(f"the name was not resolved: {response}", "Give ADDRESS:PORT"), ())
        resolution = response.resolution
        notes = self._notes(resolution)
        if not resolution.addresses and not resolution.error:
            return self._to_server(resolution, look_up, notes)
        if problem := self._problem(resolution):
            return self._ended(problem, notes)
        question = self._about(self._usable(resolution.addresses)[0], self._names.target.port, look_up, notes)
        question = question._replace(destination=question.destination._replace(is_tested=bool(resolution.failures)))
        follower = Follower(_with_title(question, f"{self._name}, which is {question.destination.title}"))
        if resolution.failures:
            follower.remarks[self._failed_lookups(resolution).finding([self._name])] = {self.node}
        return follower

    def _failed_lookups(self, resolution: Resolution) -> Cause:
        """Return how the servers have failed, each time or at times."""
        counts = Counter(f"{error or 'no reply'} for {name}" for name, error in resolution.failures)
        replies = first_names([text for text, _count in counts.most_common()])
        if resolution.has_stopped:
            replies += f"; {RATE_LIMIT_HINT}"
        return Cause(DNS_SILENT, f"{len(resolution.failures)} of {TRIES} lookups of {self._name} at "
                     f"{', '.join(resolution.servers)} fail: {replies}",
                     fix="Check the log of each pod or host behind that address, and each upstream server to which "
                     "they forward. To test the path, ask about that address with the port 53/udp")

    def _usable(self, addresses: Sequence[str]) -> list[str]:
        return [address for address in addresses
                if identifies_host(address) and self._question.source.can_use(family_at(address))]

    def _about(self, address: str, port: str, look_up: Callable[[Names], Question], notes: Sequence[str]) -> Question:
        question = look_up(self._names._replace(
            target=self._names.target._replace(host_name="", address=address, port=port)))
        return question._replace(notes=[*notes, *question.notes])

    def _ended(self, problem: Cause, notes: Sequence[str]) -> Follower:
        question = self._question
        destination = question.destination._replace(problem=problem, is_tested=problem.outcome == Status.FAILS)
        return Follower(question._replace(destination=destination, notes=[*notes, *question.notes]))

    def _to_server(self, resolution: Resolution, look_up: Callable[[Names], Question],
                   notes: Sequence[str]) -> Follower:
        """Follow the query that has got no reply."""
        silence = Cause(DNS_SILENT, f"no server of the source's resolv.conf ({', '.join(resolution.servers)}) answers "
                        f"the query for {resolution.full_name}",
                        fix="Check that this is the right server, the way to it, and the servers to which it forwards")
        servers = self._usable(resolution.servers)
        if not servers:
            return self._ended(silence, notes)
        question = self._about(servers[0], "53/udp", look_up, notes)
        follower = Follower(_with_title(question, f"{question.destination.title}, to resolve {self._name}"))
        follower.remarks[silence.finding([self._name])] = {self.node}
        return follower

    def _problem(self, resolution: Resolution) -> Cause | None:
        addresses = first_names(resolution.addresses)
        if resolution.error not in ("", *NOT_FOUND):
            return self._failed_lookups(resolution)
        if resolution.error:
            return Cause(WRONG_NAME, f"{self._name} has no address. The reply for {resolution.full_name} is: "
                         f"{resolution.error}. The search domains are: {', '.join(resolution.search) or 'none'}")
        if resolution.is_wildcard:
            domain = resolution.full_name.removeprefix(f"{self._name}.")
            return Cause(
                WRONG_NAME, f"the source resolves {self._name} to {addresses} instead of "
                f"{first_names(resolution.hidden)}, because its search domain {domain} answers for any name",
                fix=f"Remove {domain} from the resolv.conf that the kubelet passes to pods, or remove its wildcard. "
                "For one pod, end the name with a dot, or lower ndots in dnsConfig")
        if not self._usable(resolution.addresses):
            return Cause(WRONG_NAME, f"{self._name} has only addresses that lead to no other host from the source: "
                         f"{addresses}")
        return None

    def _notes(self, resolution: Resolution) -> list[str]:
        notes = []
        if resolution.is_assumed:
            notes.append("No process of the pod shows a resolv.conf of its own. The kubelet's default is assumed: the "
                         f"cluster's DNS, the domain {_DOMAIN}, and the search domains of the node")
        if resolution.addresses:
            origin = f"as {resolution.full_name}" if resolution.full_name else "by /etc/hosts"
            notes.append(f"The source resolves {self._name} {origin} to {first_names(resolution.addresses)}")
        if resolution.hidden and not resolution.is_wildcard:
            notes.append(f"Without the search domain, it would get {first_names(resolution.hidden)}")
        return notes


def _with_title(question: Question, title: str) -> Question:
    return question._replace(destination=question.destination._replace(title=title))
