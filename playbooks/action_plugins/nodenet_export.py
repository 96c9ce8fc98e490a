# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of the playbook ``export``."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.file import no_garbage_collection
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.private_names import loader_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.vault import use_vault_passwords
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import resolve
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import (
    check_playbook_values,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.source import read_source
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.target import VARIABLE, ExportTarget, export_text


class ActionModule(Step):
    """Read the cluster or files, and replace the export if it differs."""

    def step(self) -> dict[str, Any]:
        """Return whether the file changes, and how."""
        check_playbook_values(self.variables)
        use_vault_passwords(loader_of(self))
        target = ExportTarget(resolve(self.variables, VARIABLE))
        with no_garbage_collection():
            source = read_source(self.variables, target.path)
            text = export_text(source)
            target.check_is_export(source)
            target.check_complete(source)
            result: dict[str, Any] = {"changed": target.differs_from(text)}
            if result["changed"] and self._task.diff:
                result["diff"] = target.diff(text)
        outcome = "is unchanged"
        if result["changed"] and self._task.check_mode:
            outcome = "would be written"
        elif result["changed"]:
            target.write(text)
            outcome = "was written"
        origin = source.name if source.unserved is not None else f"{source.name}, not the cluster"
        show(printable(f"{target.path} {outcome}. Source: {origin}"))
        return result
