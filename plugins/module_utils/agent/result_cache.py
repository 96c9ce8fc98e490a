# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Cache that nothing has to change after a run, so that the next run with the same input is fast.

The result of a run depends on the module's parameters, the cluster file, facts about the node, the current rules, and
this code. The cache stores a digest of all of them. If the next run has the same digest, nothing has to change, and the
run neither parses the cluster file nor the rules. In nftables mode, the run does not even read the tables: the kernel
tells whether nftables has changed.

That counter of the kernel is used from Linux 5.14 on. ipsets have none, so modules that manage them are not cached. It
is safe to delete the cache.
"""

from __future__ import annotations

import functools
import hashlib
import json
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ..finding import Finding, Message
from ..netfilter.kernel.fingerprint import current_generation, nft_identity
from ..reconcile.context import RunContext
from ..reconcile.dataplane import PlanSummary
from ..reconcile.iptables.plan import rules_digests
from ..reconcile.result import RunResult
from ..state_dir import CACHE, StateDir
from ..stored.format import StateError
from .last_applied import Configuration, cluster_copy

#: Parameters that do not influence the result.
_IRRELEVANT = ("verify", "lock_timeout")


def is_cacheable(state_dir: StateDir, configuration: Configuration) -> bool:
    """Return True if the parameters identify the whole input, because the cluster file is in the cache by its hash."""
    params, sha256 = configuration.params, configuration.cluster_sha256
    if params is None:
        return False
    if not params.get("cluster"):
        return True
    return sha256 is not None and params["cluster"] == cluster_copy(state_dir, sha256) and os.path.exists(
        params["cluster"])


def has_tables_of(state_dir: StateDir, configuration: Configuration) -> bool:
    """Return True if nftables has not changed since a run that has kept the same as this configuration."""
    try:
        cached = state_dir.read_json(CACHE, f"result-{configuration.module}.json") or {}
    except StateError:
        return False
    return ("nftables" in cached and cached.get("kept") == configuration.kept
            and cached["nftables"] == nft_identity(current_generation()))


class ResultCache:
    """The cached result of one module. ``facts``: what the result depends on besides the parameters and the rules."""

    def __init__(self, state_dir: StateDir, configuration: Configuration, facts: object) -> None:
        self._state_dir = state_dir
        self._file = (CACHE, f"result-{configuration.module}.json")
        params = {name: value for name, value in (configuration.params or {}).items() if name not in _IRRELEVANT}
        self._key = _digest([params, facts, _code_version()])

    def read(self, context: RunContext, kept: Mapping[str, Any] | None) -> RunResult | None:
        """Return the result of a run with the same input and the same rules. A damaged file counts as none.

        ``context`` receives the warnings of that run. The key includes the code, so no other release has written it.
        ``kept``: what that run must have kept (``Configuration.kept``); None if that does not matter.
        """
        try:
            found = self._state_dir.read_json(*self._file) or {}
        except StateError:
            return None
        if found.get("key") != self._key or not found.keys() & {"rules", "nftables"}:
            return None
        if kept not in (None, found.get("kept")):
            return None
        if "nftables" in found and found["nftables"] != nft_identity(current_generation()):
            return None
        if "rules" in found and found["rules"] != rules_digests(
                context.rules_to_remove() if "nftables" in found else context.rules()):
            return None
        context.warnings += [warning if isinstance(warning, str) else Finding.from_json(warning)
                             for warning in found.get("warnings", ())]
        return RunResult(PlanSummary(notes=found.get("notes", [])), timings=context.timer.timings)

    def write(self, done: RunResult, warnings: Sequence[Message], kept: Mapping[str, Any] | None) -> None:
        """Cache that the next run has nothing to change, if the state that this one has left can be recognised."""
        if not done.summary or not done.plans or any(done.plans[1:]) or not self._state_dir.exists(CACHE):
            return
        content = {"key": self._key, "notes": done.summary.notes, "kept": kept,
                   "warnings": [warning if isinstance(warning, str) else warning.to_json() for warning in warnings]}
        for plan in done.plans:
            identity = plan.identity()
            if identity is None:
                return
            content.update(identity)
        with suppress(StateError):
            self._state_dir.write_json(content, *self._file)


@functools.cache
def _code_version() -> object:
    """Return a value that differs for each version of this code, which is in an archive or a folder."""
    if sha256 := getattr(__spec__.loader, "sha256", None):
        return sha256
    top = os.path.dirname(os.path.dirname(__file__))
    return sorted((entry.path, entry.stat().st_mtime_ns, entry.stat().st_size)
                  for folder, _folders, _files in os.walk(top) for entry in os.scandir(folder)
                  if entry.name.endswith(".py"))


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True, default=str).encode("utf-8", "surrogateescape")).hexdigest()
