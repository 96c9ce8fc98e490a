# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lists the options that a run changes, with their old values: the result ``option_changes``."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..option_table import AUTO
from ..reconcile.origin import DERIVED, Origin
from ..reconcile.states import ModuleOptions
from .last_applied import OF_PROCEDURE, Configuration
from .last_input import OBJECT_OPTIONS

#: Objects of the cluster, and options that only say how a run works.
_NOT_LISTED = frozenset((*OBJECT_OPTIONS, *OF_PROCEDURE, "state"))
_FIRST = ("mode", "dataplane", "backend")


def option_changes(stored: Configuration, new: Configuration, observed: Mapping[str, tuple[Any, Any]],
                   detected: Mapping[str, Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return name, old and new value of each option that changes and whose old value is known, the mode first.

    ``stored``: the last-applied configuration that ``new`` replaces. ``observed``: old and new values that the node
    itself shows. They win, because the rules may be newer than the stored configuration. ``detected``: that result.
    """
    before, after = stored.params or {}, new.params or {}
    values = {name: (before[name], after[name]) for name in before.keys() & after.keys() - _NOT_LISTED}
    if not before.get("node_name"):
        # It was the host name of that time.
        values.pop("node_name", None)
    if detected.get("enabled", {}).get("source") == Origin.DEFAULT:
        # Nobody has set it. Its default depends on whether the floating IPs come from the task or from the cluster.
        values.pop("enabled", None)
    old_backend, new_backend = _backends(stored), _backends(new)
    if old_backend and new_backend and old_backend != new_backend:
        values["backend"] = old_backend, new_backend
    values = with_observed(values, observed)
    names = [*(name for name in _FIRST if name in values), *sorted(values.keys() - _FIRST)]
    return [_with_typed(_change(name, *values[name], detected.get(name)), before.get(name), after.get(name))
            for name in names if values[name][0] != values[name][1]]


def _with_typed(change: dict[str, Any], stored: Any, given: Any) -> dict[str, Any]:
    """Add the values that the user has typed, where the rules show the node's own networks in their place."""
    for key, value in (("typed_before", stored), ("typed_after", given)):
        if stored != given and isinstance(value, dict) and value.get("mode") == "node_cidr":
            change[key] = value
    return change


def _change(name: str, before: Any, after: Any, setting: Mapping[str, Any] | None) -> dict[str, Any]:
    change = {"name": name, "before": before, "after": after}
    if setting and _is_configured(setting):
        change["source"] = str(setting["source"])
    return change


def configured_changes(last: Mapping[str, Any],
                       detected: Mapping[str, Mapping[str, Any]]) -> dict[str, tuple[Any, Any]]:
    """Return old and new value of the options that come from a configuration. ``last``: the values of the last run."""
    return {name: (last[name], setting["value"]) for name, setting in detected.items()
            if name in last and name not in _FIRST and _is_configured(setting)}


def _is_configured(setting: Mapping[str, Any]) -> bool:
    """Return whether a detected value has a source that somebody can edit, such as a FelixConfiguration."""
    source = setting["source"]
    return not isinstance(source, Origin) or source in (Origin.PROXY_CONFIG, Origin.NODE_OBJECT, Origin.OTHER_NODES,
                                                        *DERIVED)


def with_observed(known: Mapping[str, tuple[Any, Any]],
                  observed: Mapping[str, tuple[Any, Any]]) -> dict[str, tuple[Any, Any]]:
    """Return the old and new values of both. Those that the node shows win, unless they only say less."""
    values = {**known, **observed}
    for name in known.keys() & observed.keys():
        old = known[name][0]
        # Rules show no networks where these have all addresses. In another mode, an empty list means something else.
        if observed[name][0] == [] and old and all(str(network).endswith("/0") for network in old):
            values[name] = old, observed[name][1]
    return values


def given_changes(recorded: Mapping[str, Any], task: ModuleOptions, new: Configuration) -> dict[str, tuple[Any, Any]]:
    """Return old and new value of the options that a task sets otherwise than the last run did.

    The old value is None if that run did not set the option. ``new`` has the values after the detection.
    """
    given, values = task.to_params(), new.params or {}
    changes = {}
    # The rules show the mode and the backend.
    for name in recorded.keys() & values.keys() - _NOT_LISTED - {*_FIRST, "node_name"}:
        was_unset = recorded[name] in (None, AUTO)
        if recorded[name] != given[name] and not (was_unset and values[name] == task.table()[name].default):
            changes[name] = None if was_unset else recorded[name], values[name]
    return changes


def _backends(configuration: Configuration) -> str:
    """Return the iptables backends that have the rules. The option itself is usually ``auto``."""
    return " and ".join(sorted({marker[1] for marker in (configuration.markers or {}).get("rules", ())}))


def earlier_values(table: type[ModuleOptions], before: Mapping[str, Any]) -> dict[str, Any]:
    """Return old values, as :func:`option_changes` has them, in the form of a module's parameters."""
    specs, values = table.argument_spec(), {}
    for name, value in before.items():
        if "options" in specs[name]:
            # Rules show only some suboptions. Without any value, the option would be detected.
            value = {**{key: spec.get("default") for key, spec in specs[name]["options"].items()}, **(value or {})}
        values[name] = specs[name].get("default") if value is None else value
    return values
