# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The step of a life that runs a command which an earlier run has printed."""

from __future__ import annotations

import re
import shlex

from live.life.promises import demand
from live.life.windows import is_undone
from live.life.world import hosts_of


class PrintedCommands:
    """The method ``printed`` is a step."""

    def __init__(self, world, windows):
        self._world, self._model, self._windows = world, world.model, windows

    def printed(self, number):
        """Run a command as typed. ``number``: its place among all that this life has printed, from 0."""
        world = self._world
        # A shortened life can lack the run that has printed it.
        if number >= len(world.printed):
            return
        text, playbook, options = world.printed[number]
        run = world.run(playbook, *options, typed=shlex.split(text))
        limit = hosts_of(" ".join(options), self._model.members)
        # A result also has the undo of an earlier run that is unfinished.
        of_run = [host for host, node in self._model.nodes.items() if self._run_number(text) in node.runs]
        strangers = run.count("ok").keys() - {*limit, *of_run}
        demand(not strangers, 10, f"the command contacts {sorted(strangers)}, which were not in its run")
        if "metal.nodenet.rollback" in text:
            # A command can be for a part of its run, such as the first of two plays.
            outcome = self._check_undo(text, run, hosts_of(text, limit))
            world.counts[f"printed undo {outcome}"] += 1
        world.check_connections(3)

    def _run_number(self, text):
        """Return the run that a command undoes. A run that has changed no node has no number."""
        named = re.search(r"nodenet_rollback_run=(\S+)", text)
        return named and self._model.run_ids.get(named[1])

    def _check_undo(self, text, run, limit):
        """docs/runbook.md, "Roll back or remove". Tell the model what the command must have done, and return that."""
        model = self._model
        number = self._run_number(text)
        hosts = [host for host in model.members if host in limit]
        nodes = {host: model.nodes[host] for host in model.rules(hosts)}
        has_edits = model.has_edits(number, nodes.values())
        if not has_edits and any(number in node.displaced for node in nodes.values()):
            demand(run.code and "the state before it is gone" in run.flat, 10, "a displaced run is not refused")
            return "was refused"
        undone = {host: undo for host, node in nodes.items()
                  if (undo := node.undo_of(number)) and (undo.edited or not has_edits)}
        later = [(edit.edited, undo.edited) for host, undo in undone.items() for edit in nodes[host].undos
                 if edit.run > number and edit.edited]
        is_refused = bool(re.search("has edited the same modules|the state before it is gone", run.flat))
        # The options of one module can follow from those of another.
        demand(later if is_refused else not any(own & other for own, other in later), 10, "a later edit is misjudged")
        if is_refused:
            return "was refused"
        if number and nodes and not any(number in node.runs for node in nodes.values()):
            # Its nodes were installed anew.
            demand(not run.changed(), 10, "the undo of a run that no node has had changes one")
            return "had no node left"
        # Ansible fails if it cannot reach a host, or if the limit leaves none.
        demand(is_undone(run) or not nodes or len(nodes) < len(hosts), 10, "the undo has failed")
        for host, undo in undone.items():
            self._windows.note_rollback(host, undo, run, is_named=True)
        return "undid its run" if undone else "had nothing to undo"
