# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews the modules' own tasks as a Molecule scenario does, with a fleet in place of its containers."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report import containers
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.scenario_tasks import ONLY_LISTS, TASKS_FILE
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.play_record import ModuleTask
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.task_review import (
    TaskChange,
    review_tasks,
)

from support.drivers.role import DrivenFleet


def recorded_tasks(fleet: DrivenFleet, playbook: str, writes: bool) -> list[ModuleTask]:
    """Return the tasks of a playbook. Without ``writes``, they are only listed."""
    path = fleet.folder / "tasks.jsonl"
    path.write_text("")
    fleet.run(playbook, environment={TASKS_FILE: str(path), **({} if writes else {ONLY_LISTS: "1"})}).ok()
    return [ModuleTask(*json.loads(line)) for line in path.read_text().splitlines()]


def task_reviews(fleet: DrivenFleet, change: TaskChange,
                 about: containers.ContainerReview | None = None, **variables: Any) -> list[dict[str, Any]]:
    """Return the reviews, each with the fields of a role's ``review.json``."""
    environment = {containers.VARIABLE: json.dumps(about or containers.ContainerReview([], True, []))}

    def run(playbook: str, extra: Mapping[str, str]) -> None:
        fleet.run(playbook, environment=environment, nodenet_hosts="nodes", **extra, **variables).ok()

    reviews = [json.loads(path.read_text()) for path in review_tasks(change, fleet.folder / "task-review", run)]
    assert not any(review["failed"] for review in reviews), [review["failed"] for review in reviews]
    return reviews


def rulings_in(reviews: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Return the ruling by subject. A refusal counts before the others."""
    harms = [harm for review in reviews for harm in review["verdict"]["harms"]]
    return {harm["subject"]: harm["ruling"] for harm in sorted(harms, key=lambda harm: harm["ruling"] == "refused")}
