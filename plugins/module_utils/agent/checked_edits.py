# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds to the result of check mode what differs from the last run: options, objects and Nodes."""

from __future__ import annotations

from typing import NamedTuple

from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition
from ..reconcile.result import RunResult
from ..reconcile.states import ModuleOptions
from .entry_records import read_record
from .last_applied import Configuration
from .last_input import last_objects, left_nodes, objects_of, recorded_params
from .option_changes import configured_changes, given_changes, option_changes, with_observed


class CheckedEdits(NamedTuple):
    """A run in check mode with ``state: present``, beside what the node has stored."""

    module: ModuleDefinition[ModuleOptions]
    task: ModuleOptions
    detection: Detection[ModuleOptions]
    stored: Configuration
    #: What a real run would store.
    configuration: Configuration

    def with_option_changes(self, result: RunResult, context: RunContext) -> RunResult:
        """Return a result with the options that the run changes, and with whether it has the last objects."""
        # Runs that store no configuration may have changed the rules since the last one was stored.
        replaced = self.stored if context.options.remember else Configuration(self.module.name, None)
        observed = self.module.observed_changes(self.detection.params, context.node, result.plans)
        if any(result.plans):
            recorded = recorded_params(self.module.name)
            result = result._replace(
                has_same_objects=last_objects(self.task, recorded, self.stored) == objects_of(self.task))
            if replaced.params is None and self.task.exclusive:
                last = EarlierRuns(record=read_record(self.module.name)).last_settings
                known = {**configured_changes(last, self.detection.detected or {}),
                         **given_changes(recorded, self.task, self.configuration)}
                observed = with_observed(known, observed)
        changes = option_changes(replaced, self.configuration, observed, self.detection.detected or {})
        return result._replace(option_changes=changes or None)

    def with_left_nodes(self, result: RunResult) -> RunResult:
        """Return a result with the Nodes that only the last run had, each with whether it is this node."""
        if not self.module.has_services:
            return result
        own = {self.detection.params.node_name, *(self.detection.params.node_candidates or ())}
        return result._replace(left_nodes={name: name in own for name in left_nodes(self.task, self.stored)})
