# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the options that kube-proxy has after a change of its ConfigMap and a restart."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ...cluster.reduce import is_proxy_config, proxy_config_text
from ..arguments import FEATURE_GATES, ProxyParams
from ..gates import LOCALHOST_GATE, gate_value
from ..versions import PROXY_VERSIONS
from .cluster import configured_gates, configured_mode
from .configuration import options_in_configuration


def after_restart(params: ProxyParams, before: Sequence[Any], after: Sequence[Any]) -> tuple[ProxyParams, list[str]]:
    """Return the parameters with each option that differs between two states of the ConfigMap, and their names.

    The other options keep their detected values, because a node can have flags or a configuration of its own.
    """
    old, new = _configured(before), _configured(after)
    changed = {name: value for name, value in new.items() if old.get(name, getattr(params, name)) != value}
    old_gates, new_gates = configured_gates(before) or {}, configured_gates(after) or {}
    if new and old_gates != new_gates:
        kept = {name: value for name, value in (params.feature_gates or {}).items() if name not in old_gates}
        changed[FEATURE_GATES] = {**kept, **new_gates}
    if new and old_gates.get(LOCALHOST_GATE) != new_gates.get(LOCALHOST_GATE):
        version = PROXY_VERSIONS[params.layout]
        is_on = gate_value(LOCALHOST_GATE, new_gates, version)
        params = replace(params, localhost_gate=version.nftables_localhost_gate if is_on is None else is_on)
    return replace(params, **changed), [name for name, value in changed.items() if getattr(params, name) != value]


def _configured(objects: Sequence[Any]) -> dict[str, Any]:
    """Return the mode and the options in the ConfigMap; nothing if it is missing or invalid."""
    for item in filter(is_proxy_config, objects):
        with suppress(ValueError, TypeError):
            return {"mode": configured_mode([item]),
                    **options_in_configuration(json.loads(proxy_config_text(item)))}
    return {}
