# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from which objects the rules of each module are computed, and shares them with runs of the modules."""

from __future__ import annotations

from collections.abc import Sequence

from ..last_applied import Configuration
from .resources import Objects
from .sharing import FollowerAnswer, FollowerState
from .store import Store

#: Replaces ``Configuration.source`` while kube-proxy writes a module's rules, and equals no real source.
_PROXY = "kube-proxy"


class ObjectsInForce:
    """The objects of the last update of each module. A run that holds the lock gets exactly these."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._objects: dict[str, Objects] = {}
        #: The ``source`` of each module's configuration at the last update with our objects.
        self._sources: dict[str, str] = {}
        #: For a module that has other objects: how many changes had arrived when that was noticed.
        self._replaced: dict[str, int] = {}

    def note(self, module: str, objects: Objects | None) -> None:
        """Take the objects from which the rules of a module are computed; None if they are unknown."""
        if objects is None:
            self._objects.pop(module, None)
        else:
            self._objects[module] = objects

    def objects_of(self, module: str) -> Objects | None:
        """Return what :meth:`note` has taken."""
        return self._objects.get(module)

    def leave_to_proxy(self, module: str) -> None:
        """Note that kube-proxy writes the rules of a module, from its own objects."""
        self._sources[module] = _PROXY

    def are_replaced(self, configuration: Configuration, kinds: Sequence[str]) -> bool:
        """Return whether a run or kube-proxy has written its own objects, and ours are outdated.

        A run with our objects keeps the source of the configuration, and a rollback returns to the earlier one.
        """
        module, changes = configuration.module, sum(self._store.changes_of[kind] for kind in kinds)
        is_other = self._sources.setdefault(module, configuration.source) != configuration.source
        if is_other and self._problem(kinds):
            changes_when_noticed = self._replaced.setdefault(module, changes)
            # A change that arrives shows that a watch works again, before its problem ends.
            if changes == changes_when_noticed:
                return True
        self._sources[module] = configuration.source
        self._replaced.pop(module, None)
        return False

    def answer(self, module: str, needed: Sequence[str], with_objects: bool) -> FollowerAnswer:
        """Return the response for a module whose kinds are watched. ``needed``: these kinds."""
        collections = self._store.collections
        kinds = [kind for kind in needed if kind in collections]
        problem, is_complete = self._problem(kinds), self._store.is_complete(kinds)
        state = FollowerState.CURRENT if is_complete else FollowerState.LOADING
        objects = None
        if with_objects and is_complete:
            known = self._objects.get(module) or self._store.current()
            objects = {kind: [item for items in known.get(kind, {}).values() for item in items]
                       for kind in kinds if kind in known or collections[kind].is_unserved}
        return FollowerAnswer(FollowerState.OUTDATED if problem else state, problem, objects,
                              self._sources.get(module, ""))

    def _problem(self, kinds: Sequence[str]) -> str:
        problems = {**dict.fromkeys(self._store.held_back(), "a list that lacks many objects is held back"),
                    **{kind: text for kind, (_since, text) in self._store.problems().items()}}
        kind = next(filter(problems.__contains__, kinds), "")
        return f"{kind}: {problems[kind].removeprefix(f'{kind}: ')}" if kind else ""
