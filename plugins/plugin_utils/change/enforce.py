# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the cluster and the results of modules with a plan."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ...module_utils.stored.format import StateError
from ..common.cluster.file import load_items
from ..common.report.traffic import Traffic
from ..common.report.values import first_of
from .losses import ShownLosses
from .objects import fixed_part, unreviewed_objects
from .report.plan_file import is_planned_input, read_plan
from .review import unreviewed


class EnforcedPlan:
    """A plan.json. Methods return what is not as planned; an empty text if everything is."""

    def __init__(self, path: str, name: str, current_endpoints: bool) -> None:
        """``name``: the path as the user wrote it. Raises ``StateError``."""
        self._name, self._plan = name, read_plan(path)
        self._review = self._plan.get("review") if current_endpoints else None
        if current_endpoints and not self._review:
            raise StateError(f"nodenet_current_endpoints: true needs a plan that was made with it, but {name} was not. "
                             "Run plan.yml again with this variable, or apply without it")

    @property
    def has_snapshot(self) -> bool:
        """Whether all hosts of the plan had the same cluster."""
        return bool(self._plan["snapshot"].get("sha256"))

    def input_problem(self, snapshot: Mapping[str, Any]) -> str:
        """Compare the result of ``cluster_snapshot`` with the input of the plan."""
        path = snapshot.get("path", "")
        if self._review:
            current = fixed_part(load_items(path) if path else [], self._review["modules"])
            found = first_of(unreviewed_objects(self._review, current), "; ")
            return found and (f"More than endpoints has changed since the plan: {found}. Run plan.yml again and review "
                              "the new plan")
        if is_planned_input(self._plan, path):
            return ""
        return (f"The input has changed since the plan. {self._name} was created at {self._plan.get('created')} from "
                f"{self._plan['snapshot'].get('sha256') or 'no snapshot'}, but the input is now "
                f"{snapshot.get('sha256') or 'no snapshot'}. No node was changed. Run plan.yml again and review the "
                "new plan. If endpoints keep changing, plan and apply with nodenet_current_endpoints, or apply the "
                "planned input with nodenet_planned_input")

    def node_problem(self, host: str, results: Mapping[str, Mapping[str, Any]]) -> str:
        """Compare the results of the modules on a host, by module, with the plan."""
        hashes = self._plan["hosts"].get(host)
        if not hashes:
            return f"this node is not in {self._name}, or could not be planned"
        if self._review:
            return first_of(_unreviewed(self._review, host, hashes, results), "; ")
        # Modules that are not in the plan must not change anything.
        return "; ".join(f"{name}: expect_plan: the node or the input has changed since the plan"
                         for name, one in results.items() if one.get("plan_sha256", "") not in ("", hashes.get(name)))

    def loss_problem(self, host: str, results: Mapping[str, Mapping[str, Any]], traffic: Traffic) -> str:
        """Compare the losses that the modules would cause together with those that the plan has shown."""
        hashes = self._plan["hosts"][host]
        is_as_planned = all(result.get("plan_sha256") == hashes.get(name) for name, result in results.items())
        shown = ShownLosses(self._plan["losses"].get(host, ()), bool(self._plan.get("losses_in_old_words")))
        texts = first_of(shown.unshown(traffic, is_as_planned), "; ")
        return texts and f"nodenet_strict: {self._name} did not show these lost connections: {texts}"


def _unreviewed(review: Mapping[str, Any], host: str, hashes: Mapping[str, str],
                results: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    stored = review["hosts"].get(host, {})
    for name in {**stored, **results}:
        if name not in stored or name not in results:
            yield f"{name} was switched {'on' if name in results else 'off'} after the plan"
        else:
            yield from (f"{name}: {text}"
                        for text in unreviewed(stored[name], review["changes"], hashes[name], results[name]))
