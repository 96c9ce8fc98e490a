# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Refuses options of ansible-playbook that would run only a part of one of the collection's playbooks, or nothing.

A part of ``apply`` could write rules without a guard, and an empty ``verify`` would pass. These options can skip each
task, so the check runs while Ansible evaluates ``hosts`` of a play.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

from ansible import context
from ansible.playbook.block import Block
from ansible.playbook.task_include import TaskInclude
from ansible.template import Templar

from ..runtime.hooks import missing_hook
from ..runtime.running_playbook import PLAYBOOKS, RunningPlaybook, file_of, is_ours
from .tags import ALWAYS, TagOptions, reached_tasks

_NO_TAGS = TagOptions(frozenset({"all"}), frozenset())


def selection_problem(playbook: RunningPlaybook | None) -> str:
    """Return why the running playbook must not go on with its tags and ``--start-at-task``; empty if it may."""
    given = context.CLIARGS
    options = TagOptions(frozenset(given.get("tags") or _NO_TAGS.only), frozenset(given.get("skip_tags") or ()))
    start = given.get("start_at_task")
    if options == _NO_TAGS and start is None:
        return ""
    if playbook is None:
        return missing_hook("check what --tags, --skip-tags and --start-at-task leave out")
    problem = _tags_problem(playbook.plays, options)
    if problem or start is None or playbook.has_started:
        return problem
    return _start_problem(playbook.plays[playbook.plays.index(playbook.play):], options, start)


def _tags_problem(plays: Sequence[Any], options: TagOptions) -> str:
    """Each of our playbooks must run as a whole, or be left out in favour of something else."""
    if options == _NO_TAGS:
        return ""
    left_out, runs_something = [], False
    for path, tags in dict.fromkeys((file_of(play), _tags(play)) for play in plays if is_ours(file_of(play))):
        tasks = list(reached_tasks(path, tags, options))
        skipped = [task for task in tasks if not options.selects(task.tags)]
        if not skipped:
            runs_something = True
        elif any(_asks_for(options, task.tags, tags) for task in tasks):
            return (f"With {_describe(options)}, {_name(path)} would skip some of its tasks, such as "
                    f"\"{skipped[0].name}\". It is safe only as a whole. Remove these tags, and select what it does "
                    f"with its variables")
        else:
            left_out.append(path)
    if not left_out or runs_something:
        return ""
    if any(_has_work(play, options) for play in plays if not is_ours(file_of(play))):
        return ""
    return (f"With {_describe(options)}, {_name(left_out[0])} would do nothing, and still succeed. Remove these tags. "
            f"To select it by a tag, import it with that tag")


def _start_problem(plays: Sequence[Any], options: TagOptions, start: str) -> str:
    """The run must start at a task of the user."""
    for play in plays:
        names = [name for task in _static_tasks(play.compile()) if _may_run(task, options)
                 for name in (task.name or "", task.get_name())]
        if not any(name == start or fnmatch(name, start) for name in names):
            continue
        if is_ours(file_of(play)):
            return (f"--start-at-task \"{start}\" is a task of {_name(file_of(play))}, which is safe only as a whole. "
                    f"Run it without this option")
        return ""
    # Ansible prints an error in this case, but exits with 0.
    return f"--start-at-task \"{start}\" matches no task, so nothing would run. Remove the option"


def _asks_for(options: TagOptions, tags: frozenset[str], inherited: frozenset[str]) -> bool:
    """Return whether one of our tasks runs for another reason than its own tag ``always``."""
    return options.selects(tags) and options.selects(tags - {ALWAYS} | inherited)


def _has_work(play: Any, options: TagOptions) -> bool:
    """Return whether the options select a task of a user's play. Tasks that run with any tag do not count."""
    for task in _static_tasks(play.compile()):
        if not _may_run(task, options):
            continue
        # An include with the tag always can lead to tasks with any tag.
        if ALWAYS not in task.tags or isinstance(task, TaskInclude) or options.only & {ALWAYS, "all", *task.tags}:
            return True
    return False


def _may_run(task: Any, options: TagOptions) -> bool:
    # The variables of another play are not known yet.
    tags = frozenset(map(str, task.tags))
    return any("{{" in tag for tag in tags) or options.selects(tags)


def _static_tasks(entries: Iterable[Any]) -> Iterator[Any]:
    for entry in entries:
        if isinstance(entry, Block):
            yield from _static_tasks([*entry.block, *entry.rescue, *entry.always])
        elif not entry.implicit:
            yield entry


def _tags(play: Any) -> frozenset[str]:
    """Return the tags with which one of our plays is imported."""
    variables = {**play.vars, **play.get_variable_manager().extra_vars}
    values = Templar(play.get_loader(), variables).template(list(play.tags))
    return frozenset(str(tag) for value in values for tag in (value if isinstance(value, list) else [value]))


def _name(path: Path) -> str:
    return ".".join(["metal.nodenet", *path.relative_to(PLAYBOOKS).with_suffix("").parts])


def _describe(options: TagOptions) -> str:
    """Name the options. Ansible also takes their values from its configuration."""
    parts = []
    if options.only != _NO_TAGS.only:
        parts.append(f"--tags {','.join(sorted(options.only))} (or ANSIBLE_RUN_TAGS)")
    if options.skip:
        parts.append(f"--skip-tags {','.join(sorted(options.skip))} (or ANSIBLE_SKIP_TAGS)")
    return " and ".join(parts)
