# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ``main()`` of every module that changes rules. No other file in ``module_utils`` imports Ansible."""

from __future__ import annotations

import gc
from collections.abc import Callable
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible_collections.metal.nodenet.plugins.module_utils.agent.installed_agent import (
    AGENT_OUTDATED,
    OutdatedAgentError,
)
from ansible_collections.metal.nodenet.plugins.module_utils.agent.session import run_session
from ansible_collections.metal.nodenet.plugins.module_utils.audit.drift import findings_of
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import with_one_file
from ansible_collections.metal.nodenet.plugins.module_utils.finding import text_of
from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import ModuleDefinition
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.failure import ReconcileError
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import ModuleOptions

#: The key under which a result has the module's warnings. The action plugin, which displays and records them, does not
#: get those of ``AnsibleModule.warn`` since ansible-core 2.22.
WARNINGS = "nodenet_warnings"


def run_module(module: AnsibleModule, definition: ModuleDefinition[ModuleOptions]) -> None:
    """Run a module that changes rules, and exit with its result or error."""
    # A run creates many small objects and no reference cycles, so garbage collection only costs time.
    gc.disable()
    warnings: list[str] = []

    def action() -> dict[str, Any]:
        options = definition.options.from_params(with_one_file(module.params), module.check_mode)
        context = RunContext(options, definition.tables)
        try:
            result = run_session(definition, options, context)
        finally:
            warnings.extend(printable(text_of(warning)) for warning in context.warnings)
        return result.to_json(findings_of(definition.name, result) if options.check_mode and result.summary else None)

    exit_with(module, action, **{WARNINGS: warnings})


def exit_with(module: AnsibleModule, action: Callable[[], dict[str, Any]], **more: Any) -> None:
    """Run an action, and exit the module with its result or with the message of its exception, and with ``more``."""
    try:
        result = action()
    except ReconcileError as error:
        module.fail_json(msg=_message(error), **error.details, **more)
    except OutdatedAgentError as error:
        module.fail_json(msg=_message(error), changed=False, **{AGENT_OUTDATED: True}, **more)
    except (NetfilterError, ValueError) as error:
        module.fail_json(msg=_message(error), changed=False, **more)
    module.exit_json(**result, **more)


def _message(error: Exception) -> str:
    """Return the text of an error, which can quote rules. Ansible would print control characters as they are."""
    return "\n".join(map(printable, str(error).split("\n")))
