# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Cache that nothing has to change after a run, so that the next run with the same input is fast.

The result of a run depends on the module's parameters, the cluster file, facts about the node, the current rules, and
this code. The cache stores a digest of all of them. If the next run has the same digest, nothing has to change, and the
run neither parses the cluster file nor the rules. In nftables mode, the run does not even read the tables: the kernel
tells whether nftables has changed.
"""

from __future__ import annotations

import hashlib
import json
import os
import zipfile
from collections.abc import Sequence
from contextlib import suppress

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import CurrentRules
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.fingerprint import nft_identity
from ansible_collections.metal.nodenet.plugins.module_utils.node.last_applied import Configuration, cluster_copy
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.run import CachedResult, RunResult
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.table_tool import current_generation
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import CACHE, StateDir
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError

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


class ResultCache:
    """The cached result of one module. ``facts``: what the result depends on besides the parameters and the rules."""

    def __init__(self, state_dir: StateDir, configuration: Configuration, facts: object) -> None:
        self._state_dir = state_dir
        self._file = (CACHE, f"result-{configuration.module}.json")
        params = {name: value for name, value in (configuration.params or {}).items() if name not in _IRRELEVANT}
        self._key = _digest([params, facts, _code_version()])

    def read(self) -> CachedResult | None:
        """Return the cached result of a run with the same input. A damaged file counts as none."""
        with suppress(StateError):
            found = self._state_dir.read_json(*self._file) or {}
            nftables = found.get("nftables")
            if found.get("key") == self._key and "rules" in found and (
                    nftables is None or nftables == _identity(current_generation())):
                return CachedResult(lambda current: _rules_digest(current) == found["rules"],
                                    list(found.get("warnings", ())), list(found.get("notes", ())))
        return None

    def write(self, done: RunResult) -> None:
        """Cache that the next run has nothing to change. Sets have no digest, so runs with sets are not cached."""
        if done.rules is None or any(state.set_names for state in done.states) or not self._state_dir.exists(CACHE):
            return
        nftables = _identity(done.known_tables.generation) if done.known_tables else None
        if done.tables and nftables is None:
            return
        with suppress(StateError):
            self._state_dir.write_json({"key": self._key, "warnings": list(done.warnings),
                                        "notes": done.result["notes"], "nftables": nftables,
                                        "rules": _rules_digest(done.rules)}, *self._file)


def _identity(generation: int | None) -> str | None:
    """Return a text for a state of nftables, so that its tables need not be read; None if the kernel has none."""
    with suppress(OSError):
        return None if generation is None else nft_identity(generation)
    return None


def _rules_digest(current: Sequence[CurrentRules]) -> dict[str, str]:
    return {one.label: " ".join([one.tool.backend, ".".join(map(str, one.tool.version)), one.dump.digest])
            for one in current}


def _code_version() -> object:
    """Return a value that differs for each version of this code, which is in an archive or a folder."""
    archive = getattr(globals().get("__loader__"), "archive", None)
    if archive:
        with zipfile.ZipFile(archive) as file:
            return sorted((entry.filename, entry.CRC) for entry in file.infolist())
    top = os.path.dirname(os.path.dirname(__file__))
    return sorted((entry.path, entry.stat().st_mtime_ns, entry.stat().st_size)
                  for folder, _folders, _files in os.walk(top) for entry in os.scandir(folder)
                  if entry.name.endswith(".py"))


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True, default=str).encode("utf-8", "surrogateescape")).hexdigest()
