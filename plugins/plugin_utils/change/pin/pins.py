# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a plan pins for each host besides its changes, and the sentences for what differs later."""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Iterator, Mapping
from typing import Any

from ....module_utils.reconcile.outlook_fields import BLOCKED_RANGES, EGRESS_ENTRIES, FLOATING_IPS, POOLS
from ....module_utils.reconcile.result import DESIRED_SHA256, OLDER_OBJECTS, OWN_SHA256, SHA256_BESIDE_PODS
from ....module_utils.runs.arguments import ARGUMENTS
from ...common.variables.protections import protects_less
from ...common.variables.settings import KUBE_PROXY, Options, role_variables
from ...common.variables.variable_table import VARIABLES, Pin
from ..records.host_changes import Pins
from .end_state import END_STATES
from .module_changes import fixed_options
from .window_settings import STORAGE, WindowSettings

#: The kind of entries that each module has in an outlook, and what messages call one.
_ENTRIES = {"floating_ip": (FLOATING_IPS, "floating IP"), "calico_masq": (POOLS, "pool"),
            "service_loop_block": (BLOCKED_RANGES, "blocked range"), "egress_nat": (EGRESS_ENTRIES, "egress entry")}
_LONGEST_VALUE = 60
_DIGEST = "sha256 "


def pins_of(settings: WindowSettings, options: Mapping[str, Options], results: Mapping[str, Mapping[str, Any]],
            outlook: Mapping[str, Any] | None, is_later_part: bool = False) -> Pins:
    """Return the pins of a host. ``options`` and ``results``: those of each module.

    ``is_later_part``: an earlier role has other modules of the host.
    """
    after = (outlook or {}).get("after") or {}
    pins: dict[str, dict[str, Any]] = {
        "variables": _pinned_variables(settings),
        "options": {module: _pinned_options(module, given) for module, given in options.items()},
        # The rules of these modules change with each pod, so the changes of their options take the place of a hash.
        "followed": {module: option_edits(result) for module, result in results.items() if result.get("followed")},
        "older": _by_module(results, OLDER_OBJECTS), "beside_pods": _by_module(results, SHA256_BESIDE_PODS),
        # On a host without Services, these two hashes take the place of the cluster's.
        "calico": {module: {"rules": result.get(DESIRED_SHA256, ""), "changes": result.get(OWN_SHA256, "")}
                   for module, result in results.items() if module != KUBE_PROXY},
        # An outlook has not read the rules of a module without changes.
        "entries": {module: after[kind] for module, (kind, _title) in _ENTRIES.items()
                    if kind in after and results.get(module, {}).get("plan_sha256")}}
    if is_later_part:
        # The earlier role will have added its rules to the shared chains.
        pins["own_changes"] = {module: result.get(OWN_SHA256, "") for module, result in results.items()}
    return pins


def _by_module(results: Mapping[str, Mapping[str, Any]], field: str) -> dict[str, Any]:
    return {module: result[field] for module, result in results.items() if field in result}


def input_pins(sent: Mapping[str, Mapping[str, Any]], results: Mapping[str, Mapping[str, Any]]) -> Pins:
    """Return the part of the pins that only explains a refusal. ``sent``: the arguments of each module."""
    return {"input": {module: {"cluster": sent.get(module, {}).get("cluster_sha256") or "",
                               "detected": [[*pair] for pair in detected_values(result).items()]}
                      for module, result in results.items()}}


def detected_values(result: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that a module has detected on the node. A long value becomes its checksum."""
    return {name: _short(detected["value"]) for name, detected in (result.get("detected") or {}).items()}


def joined_pins(earlier: Pins, later: Pins) -> Pins:
    """Return the pins of two roles. ``parts`` has the same number for the modules of one role."""
    if not earlier or not later:
        return later or earlier
    if "own_changes" not in later:
        states = {**earlier.get(END_STATES, {}), **later.get(END_STATES, {})}
        return {**later, END_STATES: states} if states else later
    parts = earlier.get("parts") or dict.fromkeys(earlier["options"], 0)
    return {**{name: {**earlier.get(name, {}), **pinned} for name, pinned in {**earlier, **later}.items()},
            "parts": {**parts, **dict.fromkeys(later["options"], max(parts.values()) + 1)},
            "play": {**later["play"],
                     "variables": sorted({*earlier["play"]["variables"], *later["play"]["variables"]})},
            # Each role compares these with its own variables.
            "variables": {name: value for name, value in later["variables"].items()
                          if earlier["variables"].get(name) == value}}


def option_edits(result: Mapping[str, Any]) -> list[str]:
    """Return each option that a module changes, with its new value."""
    return [f"{change['name']}: {json.dumps(_short(change['after']))}" for change in result.get("option_changes") or ()]


def stored_pins(by_host: Mapping[str, Pins]) -> dict[str, list[dict[str, Any]]]:
    """Return ``pins`` of plan.json. It has each part once for the hosts on which it is equal."""
    groups: dict[str, dict[str, dict[str, Any]]] = {}
    for host, pins in by_host.items():
        for part, pinned in pins.items():
            group = groups.setdefault(part, {}).setdefault(json.dumps(pinned), {"hosts": [], "pinned": pinned})
            group["hosts"].append(host)
    return {part: list(by_content.values()) for part, by_content in groups.items()}


def pinned_part(pins: Mapping[str, Any], part: str, host: str) -> dict[str, Any] | None:
    """Return one part of a host's pins; None if the plan has none, as one that ``plan_report`` has made."""
    return next((group["pinned"] for group in pins.get(part, ()) if host in group["hosts"]), None)


def weaker_settings(planned: Mapping[str, Any], settings: WindowSettings, hosts: int) -> Iterator[str]:
    """Yield each variable that protects a run on this number of hosts less than the plan has shown."""
    current = _pinned_variables(settings)
    for name, old in planned.items():
        pin = VARIABLES[name].pin if name in VARIABLES else None
        if name in settings.problems and old:
            yield f"{name} was planned as {json.dumps(old)}, and is now undefined"
        elif name == STORAGE and name in current:
            yield from _changed_storage(old, current[name])
        elif pin and name in current and protects_less(pin, old, current[name], hosts):
            if pin is Pin.MORE_ENTRIES:
                yield from (f"{name} no longer has \"{entry}\"" for entry in old if entry not in current[name])
            else:
                yield f"{name} was planned as {json.dumps(old)}, and is now {json.dumps(current[name])}"


def _changed_storage(planned: Mapping[str, Any], current: Mapping[str, Any]) -> Iterator[str]:
    was_on, is_on = planned["node_persistence"], current["node_persistence"]
    if was_on != is_on:
        yield f"node_persistence was planned as {json.dumps(was_on)}, and is now {json.dumps(is_on)}"
        return
    # The comparison of the node names a module that was switched on or off.
    for module in filter(current["directories"].__contains__, planned["directories"]):
        old, new = planned["directories"][module], current["directories"][module]
        if old and new and old != new:
            yield f"node_state_dir: the configuration was planned in {old}, and would now be stored in {new}"
        elif old != new:
            yield (f"node_remember or {role_variables(module)['remember']}: the configuration of {module} was "
                   f"planned {'as stored, and is now not' if old else 'as not stored, and is now'} stored")


def _pinned_variables(settings: WindowSettings) -> dict[str, Any]:
    """Return the settings that the report of a plan shows. One without a value is shown as unknown, and not pinned."""
    pinned = {name: value for name, value in settings.values.items() if name == STORAGE or VARIABLES[name].pin}
    if "nodenet_probes" in pinned:
        pinned["nodenet_probes"] = [step["text"] for step in pinned["nodenet_probes"]]
    if "nodenet_probe_tasks" in pinned:
        # The path can differ between the machines that plan and apply.
        file = pinned.pop("nodenet_probe_tasks")
        names = [os.path.basename(file["path"])] if file else []
        contents = [f"{name} with {_DIGEST}{file['sha256'][:12]}" for name in names if "sha256" in file]
        pinned["nodenet_probe_tasks"] = names + contents
    if not pinned.get("nodenet_commit_confirm"):
        pinned.pop("nodenet_commit_confirm_timeout", None)
    return pinned


def changed_options(module: str, planned: Mapping[str, Any], options: Options) -> Iterator[str]:
    """Yield each variable that gives a module another option than in the plan."""
    current, spec = _pinned_options(module, options), ARGUMENTS[module]["argument_spec"]
    for option in {**planned, **current}:
        old, new = (values.get(option, spec.get(option, {}).get("default")) for values in (planned, current))
        if old == new:
            continue
        name = options.variables.get(option, option)
        if any(str(value).startswith(_DIGEST) for value in (old, new)):
            yield f"{module}: {name} has changed since the plan"
        else:
            was, now = ("not set" if value is None else json.dumps(value) for value in (old, new))
            yield f"{module}: {name} has changed since the plan, from {was} to {now}"


def _pinned_options(module: str, options: Options) -> dict[str, Any]:
    """Return the options that differ from their defaults. A long value becomes its checksum."""
    spec = ARGUMENTS[module]["argument_spec"]
    values = dict(fixed_options(module, options.values))
    values.update({name: value for name, value in options.values.items() if name in ("services", "endpoint_slices")})
    # What a node has stored can switch the option remember on.
    return {option: _short(value) for option, value in values.items()
            if option != "remember" and value != spec[option].get("default")}


def _short(value: Any) -> Any:
    text = json.dumps(value, sort_keys=True, default=str)
    return json.loads(text) if len(text) <= _LONGEST_VALUE else _DIGEST + hashlib.sha256(text.encode()).hexdigest()[:20]


def changed_entries(module: str, planned: Mapping[str, str] | None, outlook: Mapping[str, Any]) -> Iterator[str]:
    """Yield each floating IP, pool or blocked range that a module would leave in another state than planned.

    ``planned``: None if the plan has left the entries as they are on the node.
    """
    kind, title = _ENTRIES.get(module, ("", ""))
    if kind not in outlook.get("after", ()):
        return
    old: Mapping[str, str] = outlook["before"][kind] if planned is None else planned
    new: Mapping[str, str] = outlook["after"][kind]
    for entry in {**old, **new}:
        if entry not in old:
            yield f"{title} {entry} was not planned, and is now {_state(kind, new[entry])}"
        elif entry not in new:
            yield f"{title} {entry} was planned {_state(kind, old[entry])}, and is now missing"
        elif old[entry] != new[entry]:
            yield f"{title} {entry} was planned {_state(kind, old[entry])}, and is now {_state(kind, new[entry])}"


def has_entries(module: str) -> bool:
    """Return whether ``changed_entries`` can say anything about a module."""
    return module in _ENTRIES


def _state(kind: str, value: str) -> str:
    if kind == POOLS:
        return "with masquerading" if value else "without masquerading"
    return f"for {value}" if kind == FLOATING_IPS else f"with {value}"
