# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Opens the connections of ``node_expect`` in an audit, with the code that tries them around a write.

An audit has no earlier result to compare with. So it repeats a failed connection as a write repeats one that has
worked: for some seconds, and from another pod if its own has ended.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack

from ...expectations.expectation import OUTSIDE, PODS, Expectation
from ...expectations.layout import RunObjects, of_family
from ...expectations.results import NodePaths, RequestedEntry, as_json, from_json
from ...expectations.trials.clients import NodeClients
from ...expectations.trials.decision import failure_text, source_text
from ...expectations.trials.records import MOST_ENDPOINTS, EntryTargets, ExpectedTrial, Tally, TrialPhase, TrialSet
from ...expectations.trials.sending import first_trials, later_trials
from ...expectations.trials.targets import TargetFinder
from ...node_state.state import NodeState
from ...sender.pods import find_pods
from ...sender.source import Source
from .records import TriedConnection
from .traced import NodeObjects

#: The time limit of the first connections, and that of their repetition.
_SECONDS = 30
_MOST_CLIENTS = 4
_Choices = Callable[[EntryTargets, str], list[list[Source]]]


def try_on_node(node: NodeState, objects: NodeObjects, traced: str) -> tuple[list[TriedConnection], str]:
    """Return the results, and the ``TrialSet`` of the controller. Raises ``NetfilterError``.

    ``traced``: see ``ExpectationOrder``. Connections begin in the traced pods, so that they can refute the trace.
    """
    paths: NodePaths = from_json(traced)
    order = _order(node, objects, [entry.expectation for entry in paths.entries if entry.starts])
    sources: dict[str, list[str]] = defaultdict(list)
    for entry in paths.entries:
        sources[entry.expectation.text] += dict.fromkeys(start.source for start in entry.starts if start.client == PODS)
    with ExitStack() as cleanup:
        clients = NodeClients(node, order, cleanup)
        pods = {pod.address: pod
                for pod in find_pods(sorted({address for own in sources.values() for address in own}), cleanup)}

        def choices(entry: EntryTargets, family: str) -> list[list[Source]]:
            same = [pods[address] for address in of_family(sources[entry.expectation.text], family) if address in pods]
            if same and (entry.expectation.source == PODS or entry.expectation.is_of_namespace):
                return [[pod] for pod in same[:_MOST_CLIENTS]]
            return clients.choices(entry, family)

        tried = try_entries(order, choices, lambda trial, stack: NodeClients(node, order, stack).like_source_of(trial))
    gaps = [TriedConnection(entry.expectation.text, gap=gap) for entry in order.entries for gap in entry.gaps]
    outside = [entry for entry in order.entries if entry.expectation.source == OUTSIDE and entry.targets]
    return [*tried, *gaps], as_json(TrialSet(_SECONDS, outside))


def _order(node: NodeState, objects: NodeObjects, expectations: Sequence[Expectation]) -> TrialSet:
    """Return the targets of the entries that begin here. A forbidden entry gets those that it would have otherwise."""
    own = [entry for entry in objects.request.entries if entry.expectation in expectations]
    allowed = [RequestedEntry(entry.expectation._replace(works=True), *entry[1:]) for entry in own]
    order = TargetFinder(node, objects.request._replace(entries=allowed, of_other_hosts=()), RunObjects(objects.items),
                         TrialSet(_SECONDS)).completed_order()
    return order._replace(entries=[found._replace(expectation=entry.expectation)
                                   for entry, found in zip(own, order.entries)])


def try_entries(order: TrialSet, choices: _Choices,
                substitutes: Callable[[ExpectedTrial, ExitStack], list[Source]]) -> list[TriedConnection]:
    """Open the connections of an order, and repeat the failed ones. Raises ``NetfilterError``."""
    works = {entry.expectation.text: entry.expectation.works for entry in order.entries}
    trials = first_trials(order, choices).trials
    failed = [trial for trial in trials if works[trial.entry] and trial.fails(trial.before)]
    again = order._replace(trials=[trial._replace(before=Tally(worked=1)) for trial in failed])
    repeated = later_trials(again, TrialPhase.AFTER, lambda due, stack: [substitutes(trial, stack) for trial in due])
    return list(_results({**{trial: trial.before for trial in trials if trial not in failed},
                          **{trial: trial.after or Tally() for trial in repeated.trials}}))


def _results(tallies: Mapping[ExpectedTrial, Tally]) -> Iterator[TriedConnection]:
    for trial, tally in tallies.items():
        target = trial.target
        is_complete = target.endpoints == 1 or (target.is_searched and target.endpoints <= MOST_ENDPOINTS)
        yield TriedConnection(trial.entry, target.label, target.address, target.is_frontend, trial.source,
                              bool(tally.worked), failure_text(tally) if trial.fails(tally) else "", is_complete,
                              tally.gap, bool(target.seen_as), source_text(target, tally))
