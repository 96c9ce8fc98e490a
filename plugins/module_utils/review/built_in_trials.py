# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the connections that a write tries although no expectation names them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..cluster.lenient import value_at
from ..expectations.layout import valid_networks
from ..expectations.results import as_json, module_with_objects
from ..expectations.trials.built_in import built_in_order
from ..expectations.trials.records import TrialSet
from ..node_state.from_kernel import KernelState
from ..reconcile.owner import SERVICE_MODULE
from ..runs.module_run import validated_run
from .run_objects import objects_of_run


def find_built_in(runs: Mapping[str, Mapping[str, Any]], request: Mapping[str, Any]) -> tuple[str, str]:
    """Return the fields of ``BuiltInOrder`` for this node. The order is JSON, or empty if the node can try nothing.

    ``runs``: the options of each module. ``request``: ``node_names`` and ``pools``. Raises ``NetfilterError``.
    """
    node, module = KernelState(read_only=True), module_with_objects(runs)
    order = TrialSet(0, pools=request["pools"],
                     pod_networks=valid_networks(value_at(runs[module], "detect_local", "cidrs")))
    objects = objects_of_run(node, *validated_run(module, runs[module]))
    order, untried = built_in_order(node, objects, request["node_names"], order, SERVICE_MODULE in runs)
    return as_json(order) if order.entries else "", untried
