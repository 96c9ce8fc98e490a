# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of ``egress_nat``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..option_table import option
from ..reconcile.states import ModuleOptions


@dataclass(frozen=True)
class EgressOptions(ModuleOptions):
    """A cluster file gives only pods and networks, so the list is the one input."""

    INPUTS = ("entries",)

    entries: Sequence[Mapping[str, Any]] | None = option("list", elements="dict", options={
        "from": {"type": "str", "required": True}, "to": {"type": "list", "elements": "str"},
        "address": {"type": "str", "required": True}})
    pod_networks: Sequence[str] | None = option("list", elements="str")
    #: What the controller has looked up: the result of ``selected_pods``.
    named_pods: Mapping[str, Sequence[Any]] | None = option("dict")
