# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the uses of the roles in the running playbook. Those behind a dynamic include of the user stay unknown."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cache
from typing import Any, NamedTuple

from ansible.errors import AnsibleError
from ansible.playbook.block import Block
from ansible.template import Templar

from ...common.runtime.private_names import inventory_of
from ...common.runtime.running_playbook import running_playbook
from ...common.runtime.templating import evaluate
from ..write.batches import BatchLimits, plan_batches
from .request import REQUEST, RoleRequest

_ROLES = ("metal.nodenet.node", "metal.nodenet.kube_nat", "metal.nodenet.calico_nat")
_WITH_REVIEW = (None, "main", "review", "main.yml", "review.yml")


class RoleUse(NamedTuple):
    """One use of a role that has a review. A condition may still skip it."""

    play: Any
    task: Any
    #: The number of plays from the running one to this one.
    distance: int

    def hosts(self) -> list[str]:
        """Return the hosts of the play within ``--limit``; none if they are not known yet."""
        with suppress(AnsibleError):
            hosts = inventory_of(self.play.get_variable_manager()).get_hosts(
                self._keyword(self.play.hosts), ignore_restrictions=True, order=self._keyword(self.play.order))
            return [host.name for host in hosts]
        return []

    def batches(self) -> dict[str, int]:
        """Return the number of each host's batch; nothing if the play has no ``serial``, or it is not known yet."""
        with suppress(AnsibleError, ValueError):
            if serial := self._keyword(self.play.serial):
                hosts = self.hosts()
                limits = BatchLimits(serial if isinstance(serial, list) else [serial], True, 0, len(hosts))
                return {host: number for number, batch in enumerate(plan_batches(hosts, {}, (), limits))
                        for host in batch}
        return {}

    def _keyword(self, value: Any) -> Any:
        variables = self.play.get_variable_manager().get_vars(play=self.play) if value else {}
        return evaluate(Templar(self.play.get_loader(), variables), value)

    def value(self, name: str) -> Any:
        """Return what the playbook gives a variable there, without evaluation."""
        return self.play.get_variable_manager().get_vars(play=self.play, task=self.task).get(name)


@cache
def role_uses() -> list[RoleUse]:
    """Return the uses in all plays. Only the process of a task may call this."""
    playbook = running_playbook()
    if playbook is None:
        return []
    running = list(playbook.plays).index(playbook.play)
    return [RoleUse(play, task, position - running) for position, play in enumerate(playbook.plays)
            for task in tasks_in(play.compile()) if _begins_review(task)]


def later_hosts(uses_so_far: int) -> list[str]:
    """Return the hosts of the uses that follow. ``uses_so_far``: those in the running play, with the current one."""
    rest = [use for use in role_uses() if use.distance == 0][uses_so_far:]
    rest += [use for use in role_uses() if use.distance > 0]
    return list(dict.fromkeys(host for use in rest for host in use.hosts()))


def serial_batches() -> list[dict[str, int]]:
    """Return the batch of each host, for the running play and each later one that has ``serial``."""
    return list(filter(None, (use.batches() for use in role_uses() if use.distance >= 0)))


def tasks_in(items: Iterable[Any]) -> Iterator[Any]:
    """Yield the tasks of blocks, without those that only run after a failure."""
    for item in items:
        yield from tasks_in([*item.block, *item.always]) if isinstance(item, Block) else [item]


def _begins_review(task: Any) -> bool:
    if task.action == "metal.nodenet._change_step":
        return task.args.get("step") == "look" and RoleRequest(**task.get_vars().get(REQUEST, {})).joins_review
    return (task.action.endswith("include_role") and task.args.get("name") in _ROLES
            and task.args.get("tasks_from") in _WITH_REVIEW)
