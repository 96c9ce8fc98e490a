# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The losses of one node: what a plan stores of them, and which of them it did not show."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from .connections import Change, Traffic


def loss_keys(traffic: Traffic, moved: Collection[str] = ()) -> list[str]:
    """Return what a plan stores of the losses that it has shown. ``moved``: floating IPs that another host gets."""
    return sorted({key for change in traffic.known_changes if change.after_move_of(moved).is_loss
                   for key in _keys(change)})


def _keys(change: Change) -> list[str]:
    """Return a key for each kind of client. Keys have no addresses of the node, because each new pod adds one."""
    targets = [" ".join(change.entries) or change.for_keys.subject]
    if change.port:
        targets = [f"{address} {change.port}" for address in change.addresses or ["node"]]
    connections = " ".join(filter(None, (change.family, change.service, change.protocol)))
    return [f"{connections} {target} from {clients}" for target in targets for clients in change.failing_clients]


class ShownLosses(NamedTuple):
    """The losses of one node in a plan."""

    keys: Collection[str]
    #: Whether other losses are refused without a gate.
    is_strict: bool = False

    def unshown(self, traffic: Traffic, is_as_planned: bool, movable: Collection[str] = ()) -> Iterator[str]:
        """Yield the losses that the plan did not show, except those of the floating IPs in ``movable``.

        ``is_as_planned``: the rules change exactly as in the plan, which then has said what its list leaves out.
        """
        yield from (change.text for change in traffic.known_changes
                    if change.after_move_of(movable).is_loss and not self.has(change))
        if not (self.keys and is_as_planned):
            yield from traffic.gaps

    def has(self, change: Change) -> bool:
        """Return whether the plan has shown these lost connections.

        A loss that only tracked connections show makes no plan invalid. The gate refuses it unless it is accepted.
        """
        return change.is_only_tracked or all(key in self.keys for key in _keys(change))
