# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a write has broken connections, on the controller and on a node that is left alone."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Protocol

from ...messages import join_first
from ...sender.attempts import family_in
from ..expectation import KEEP
from ..layout import of_family
from .records import NO_ENDPOINT_LEFT, ExpectedTrial, Tally, TrialSet, TrialTarget

_MOST_NAMED = 6


class TrialSender(Protocol):
    """A host or the controller, with its trials."""

    @property
    def name(self) -> str:
        """The sender for people."""

    @property
    def order(self) -> TrialSet:
        """Its trials, with their results."""

    @property
    def pod_names(self) -> Mapping[str, str]:
        """The names of its source pods by address."""


def why_broken(senders: Iterable[TrialSender]) -> str:
    """Return the connections for which a write must be undone; an empty text if it has broken none."""
    broken = [f"{title_of(sender, trial)} {_damage(trial, trial.after)}"
              for sender in senders for trial in sender.order.trials if trial.after and trial.is_broken]
    return join_first(list(dict.fromkeys(broken)), _MOST_NAMED, "; ")


def _damage(trial: ExpectedTrial, after: Tally) -> str:
    if after.other_source:
        return f"{source_text(trial.target, after)} after the write"
    return f"worked before the write, and {failure_text(after)} after it"


def failing_services(orders: Iterable[TrialSet]) -> list[str]:
    """Return the Services whose current endpoints can excuse a broken trial."""
    return sorted({trial.target.service for order in orders for trial in order.trials
                   if trial.is_broken and trial.target.service})


def without_ended_pods(order: TrialSet, endpoints: Mapping[str, Collection[str]] | None) -> TrialSet:
    """Return an order without the failures whose destination has left the cluster.

    ``endpoints``: those of each Service that are neither deleted nor terminating; None if they are unknown.
    """
    def has_ended(target: TrialTarget) -> bool:
        if endpoints is None or target.service not in endpoints:
            return False
        remaining = endpoints[target.service]
        if target.is_frontend:
            return not of_family(remaining, family_in(target.address))
        return target.address not in remaining

    if order.is_undone:
        # The node has its old rules, so its batch cannot be confirmed.
        return order
    trials = [trial._replace(after=NO_ENDPOINT_LEFT) if trial.is_broken and has_ended(trial.target) else trial
              for trial in order.trials]
    return order._replace(trials=trials)


def title_of(sender: TrialSender, trial: ExpectedTrial) -> str:
    """Return the client and the target of a trial."""
    client = f"its new node {sender.name}" if trial.target.is_at_new_node else sender.name
    if trial.namespace:
        client = f"{sender.pod_names.get(trial.source, f'the pod {trial.source}')} on {sender.name}"
    name = next(entry.expectation.target.name for entry in sender.order.entries
                if entry.expectation.text == trial.entry)
    protocol = "" if trial.target.protocol == "tcp" else f"/{trial.target.protocol}"
    return f"{client} to {name and f'{name} at '}{trial.target.connection('').target}{protocol}"


def source_text(target: TrialTarget, tally: Tally) -> str:
    """Return which source connections have had instead of the expected one; an empty text if they have had that."""
    seen, expected = ("its own address" if text == KEEP else text for text in (tally.other_source, target.seen_as))
    return seen and f"was seen with {seen} instead of {expected}"


def failure_text(tally: Tally) -> str:
    """Return what the failed connections did, and how many they were."""
    return f"{tally.error} in {tally.failed} of {tally.failed + tally.worked} tries" if tally.worked else tally.error
