# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The losses of one node: what a plan stores of them, and which of them a window does not accept."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ansible.module_utils.common.validation import check_type_list

from ...module_utils.trace.compare.effects import LOSSES, STOPS
from ..common.report.traffic import PLAN, Change, Traffic, add_traffic, read_traffic
from ..common.settings import Variables

Result = Mapping[str, Any]


def refuses_losses(variables: Variables) -> bool:
    """Return whether the variables of a host refuse the losses of all its modules together."""
    return any(LOSSES in check_type_list(variables.read(name) or []) for name in ("nodenet_refuse", "node_refuse"))


def node_traffic(results: Mapping[str, Result], outlook: Result | None) -> Traffic:
    """Return what the modules of a node change together. ``results``: theirs in check mode, by module."""
    return total_traffic((outlook or {}).get("traffic"), [result.get("traffic") for result in results.values()])


def total_traffic(joint: Result | None, of_modules: Sequence[Result | None]) -> Traffic:
    """Return the same from the fields ``traffic``: that of all modules together if there is one, or else theirs."""
    return add_traffic([read_traffic(field) for field in ([joint] if joint else of_modules) if field], PLAN)


def loss_keys(traffic: Traffic) -> list[str]:
    """Return what a plan stores of the losses that it has shown."""
    return sorted({key for change in traffic.changes if change.is_loss for key in _keys(change)})


def _keys(change: Change) -> list[str]:
    """Return a key for each kind of client. Keys have no addresses of the node, because each new pod adds one."""
    targets = [" ".join(change.entries) or change.subject]
    if change.port:
        targets = [f"{address} {change.port}" for address in change.addresses or ["node"]]
    connections = " ".join(filter(None, (change.family, change.service, change.protocol)))
    return [f"{connections} {target} from {clients}" for target in targets for clients in change.failing_clients]


class ShownLosses(NamedTuple):
    """The losses of one node in a plan."""

    keys: Collection[str]
    #: Whether the plan is in a format before 5. Its keys are then the texts of dropped and rejected connections.
    is_old: bool = False

    def unshown(self, traffic: Traffic, is_as_planned: bool) -> Iterator[str]:
        """Yield the losses that the plan did not show.

        ``is_as_planned``: the rules change exactly as in the plan, which then has said what its list leaves out.
        """
        losses = (change for change in traffic.changes if change.is_loss)
        yield from (change.text for change in losses if not self._has(change, is_as_planned))
        if not (self.keys and is_as_planned):
            yield from _unknown_losses(traffic)

    def _has(self, change: Change, is_as_planned: bool) -> bool:
        if not self.is_old:
            return all(key in self.keys for key in _keys(change))
        text = " ".join(filter(None, (change.service, change.protocol, change.destination, "from", change.source)))
        # Releases differ in their names for the connections to a range.
        may_have_other_name = bool(self.keys) and is_as_planned and not change.service
        return STOPS.isdisjoint(change.effects) or text in self.keys or may_have_other_name


def refused_losses(traffic: Traffic, taken_over: Collection[str]) -> Iterator[str]:
    """Yield what ``losses`` refuses on a node. ``taken_over``: the floating IPs that move to another node."""
    yield from (change.text for change in traffic.changes if change.after_move_of(taken_over).is_loss)
    yield from _unknown_losses(traffic)


def _unknown_losses(traffic: Traffic) -> Sequence[str]:
    unlisted = "more lost connections than a plan can list" if traffic.unlisted_losses else ""
    return [text for text in (unlisted, traffic.unfinished) if text]
