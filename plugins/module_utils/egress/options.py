# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of ``egress_nat``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ..cluster.inside import FoundInside
from ..option_table import option
from ..reconcile.states import ModuleOptions


@dataclass(frozen=True)
class EgressOptions(ModuleOptions):
    """A cluster file gives only pods and networks, so the list is the one input."""

    INPUTS = ("entries",)

    entries: Sequence[Mapping[str, Any]] | None = option("list", elements="dict", options={
        "from": {"type": "str", "required": True}, "to": {"type": "list", "elements": "str"},
        "address": {"type": "str", "required": True}, "announce": {"type": "bool"}})
    pod_networks: Sequence[str] | None = option("list", elements="str")
    #: What only the controller knows about the cluster; see ``inside/detect.py``.
    run_addresses: Mapping[str, Any] | None = option("dict")
    #: None if no entry needs it.
    inside: FoundInside | None = None
    #: What the controller has looked up: the result of ``selected_pods``.
    named_pods: Mapping[str, Sequence[Any]] | None = option("dict")

    def to_params(self) -> dict[str, Any]:
        """Return the parameters without a key ``announce`` that Ansible has added with no value."""
        entries = self.entries and [
            {key: value for key, value in raw.items() if value is not None or key != "announce"}
            if isinstance(raw, dict) else raw for raw in self.entries]
        return {**super().to_params(), "entries": entries}

    def with_kept(self, kept: Mapping[str, Any]) -> EgressOptions:
        """Return a copy with what the last run has found to be inside the cluster."""
        return replace(self, inside=FoundInside.from_kept(kept))
