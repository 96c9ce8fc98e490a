# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the built-in connections that a write tries, and reports on them apart from the user's expectations."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from .....module_utils.expectations.expectation import PODS, Expectation, ExpectedTarget
from .....module_utils.expectations.trials.records import EntryTargets, ExpectedTrial
from ....common.report.host_ranges import compact_hosts
from ....common.report.values import first_of
from ...journal.result import CommandResult
from ...records.store import VerdictNotes
from .batch import SenderTrials


def selected_entries(found: Sequence[EntryTargets], own: Sequence[Expectation],
                     notes: VerdictNotes) -> list[EntryTargets]:
    """Return the entries without those whose loss is accepted, and those that an entry of the user replaces."""
    accepted = {text for text, _label in notes.accepted_breaks}
    replacing = [entry.target for entry in own if entry.source == PODS or entry.text in accepted]
    return [entry for entry in found if entry.expectation.target.name not in notes.accepted_services
            and not any(_covers(target, entry) for target in replacing)]


def _covers(own: ExpectedTarget, built_in: EntryTargets) -> bool:
    """Return whether a user's target is the Service or an address of a built-in entry, at the ports that it tries."""
    addresses = {target.address for target in built_in.targets}
    if (own.name or own.address) not in {built_in.expectation.target.name, *addresses}:
        return False
    if own.port:
        return any(own.port == target.port for target in built_in.targets)
    # Only the objects know the number of a named port. To try a connection twice does no harm.
    return not own.port_name


def built_in_trials(sender: SenderTrials) -> Iterator[tuple[str, ExpectedTrial]]:
    """Yield the built-in trials of a sender, each with its Service, or with its address if that has no known name."""
    services = {entry.expectation.text: entry.expectation.target.name or entry.expectation.target.address
                for entry in sender.order.entries if entry.is_built_in}
    return ((services[trial.entry], trial) for trial in sender.order.trials if trial.entry in services)


def without_built_in(sender: SenderTrials) -> SenderTrials:
    """Return a sender with only the entries and trials of the user."""
    entries = [entry for entry in sender.order.entries if not entry.is_built_in]
    others = {trial.entry for _service, trial in built_in_trials(sender)}
    trials = [trial for trial in sender.order.trials if trial.entry not in others]
    return sender._replace(order=sender.order._replace(entries=entries, trials=trials))


def about_untried(result: CommandResult) -> list[str]:
    """Return one line about what written hosts had no way to try; none if each could try both Services."""
    hosts_by_text = defaultdict(list)
    for name, host in sorted(result.hosts.items()):
        for member in (turn.member for turn in host.turns[-1:]):
            if member.is_write_sent and member.turn.untried:
                hosts_by_text[member.turn.untried].append(name)
    texts = [f"on {compact_hosts(hosts)}: {text}" for text, hosts in hosts_by_text.items()]
    return [f"Not tried {first_of(texts, '; ')}"] if texts else []


def about_built_in(senders: Sequence[SenderTrials]) -> list[str]:
    """Return one line about the Services that no pod of a node has reached before its write; none if there is none."""
    hosts: dict[str, set[str]] = defaultdict(set)
    reasons: dict[str, str] = {}
    for sender in senders:
        trials = list(built_in_trials(sender))
        working = {service for service, trial in trials if trial.has_worked}
        for service, trial in trials:
            if service not in working:
                hosts[service].add(sender.name)
                reasons.setdefault(service, trial.before.gap or f"it {trial.before.error}")
    texts = [f"{service} on {compact_hosts(sorted(hosts[service]))} ({reasons[service]})" for service in sorted(hosts)]
    return [f"Not checked, because no pod could connect before the write: {first_of(texts, '; ')}"] if texts else []
