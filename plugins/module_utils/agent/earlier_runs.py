# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and records what a run may inherit from earlier runs.

Rules do not tell whether kube-proxy, a task or a default chose an option. So each run that may write records that.
The records are in ``/run``, which lasts as long as the rules, and a rollback restores them with the rules. The
last-applied configuration has the same information for the time after a reboot.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..cluster.pod_sources import KEPT_SOURCES
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..reconcile.definition import Detection, EarlierRuns
from ..reconcile.states import ModuleOptions
from ..runtime_files import read_runtime_file, write_runtime_file
from ..state_dir import APPLIED, PENDING, StateDir
from ..stored.format import NewerFormatError, StateError
from . import last_applied
from .last_applied import Configuration
from .last_input import forget_params
from .pod_entries import read_unstored
from .result_cache import has_tables_of

#: See ``endpoint_pods.py`` and ``role_entries.py``.
ENDPOINTS, ROLE = "endpoints", "role"
_RECORDS = ("explicit", "origins", ENDPOINTS, ROLE)


def last_configuration(state_dir: StateDir, module: str, guarded: bool = False) -> Configuration:
    """Return the configuration of the last run. A damaged file counts as none. Raises ``NewerFormatError``."""
    try:
        stored = ((last_applied.read(state_dir, PENDING, module) if guarded else None)
                  or last_applied.read(state_dir, APPLIED, module))
    except NewerFormatError:
        raise
    except StateError:
        stored = None
    return stored or Configuration(module, None)


def read_earlier_runs(state_dir: StateDir, module: str, guarded: bool = False) -> EarlierRuns:
    """Return what a run may inherit from earlier runs of its module. Raises ``NewerFormatError``."""
    stored, recorded = last_configuration(state_dir, module, guarded), _recorded(module)
    origins = read_runtime_file(f"origins-{module}")
    if stored.params is None:
        # Neither an audit nor a run with only some hosts can find the sources of pods again.
        unstored = (read_unstored(state_dir, module).kept or {}) if module == INGRESS_MODULE else {}
        return EarlierRuns({key: unstored[key] for key in unstored.keys() & {KEPT_SOURCES}}, recorded, origins=origins)
    explicit = recorded if stored.explicit is None else frozenset(stored.explicit)
    inherited = {name: value for name, value in stored.params.items() if name not in explicit}
    return EarlierRuns({**inherited, **(stored.kept or {})}, recorded | explicit, origins=origins,
                       has_applied_tables=has_tables_of(state_dir, stored))


def record_run(module: str, found: Detection[ModuleOptions]) -> None:
    """Record the options of a run whose desired state the node now has."""
    recorded = _recorded(module)
    names = recorded.union(found.explicit) if found.params.state == "present" else set()
    if names != recorded:
        write_runtime_file(f"explicit-{module}", {"options": sorted(names)} if names else {})
    # The rules of another family can remain.
    if found.origins != read_runtime_file(f"origins-{module}") and (found.origins or not found.params.families):
        write_runtime_file(f"origins-{module}", found.origins)


def read_option_records(module: str) -> dict[str, Any]:
    """Return the records of a module's options, for the snapshot of a guard."""
    return {kind: dict(read_runtime_file(f"{kind}-{module}")) for kind in _RECORDS}


def write_option_records(module: str, records: Mapping[str, Any]) -> None:
    """Restore what :func:`read_option_records` has returned."""
    for kind in _RECORDS:
        write_runtime_file(f"{kind}-{module}", records.get(kind, {}))
    forget_params(module)


def _recorded(module: str) -> frozenset[str]:
    return frozenset(read_runtime_file(f"explicit-{module}").get("options", ()))
