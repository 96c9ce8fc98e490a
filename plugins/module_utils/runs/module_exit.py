# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Ends a module with its result or its error."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ..agent.installed_agent import AGENT_OUTDATED, OutdatedAgentError
from ..cluster.kinds import MissingKindError
from ..messages import printable
from ..netfilter.errors import NetfilterError
from ..reconcile.failure import ReconcileError
from .privileges import missing_privileges

#: The key under which a result has the module's warnings. The action plugin, which displays and records them, does not
#: get those of ``AnsibleModule.warn`` since ansible-core 2.22.
WARNINGS = "nodenet_warnings"
#: That of one which stops all hosts; see ``MissingKindError``.
WRONG_CLUSTER = "nodenet_wrong_cluster"


def exit_with(module: AnsibleModule, action: Callable[[], dict[str, Any]], **more: Any) -> None:
    """Run an action, and exit the module with its result or with the message of its exception, and with ``more``."""
    result, has_failed = outcome_of(action, module.params)
    result = _as_utf8({**result, **more})
    if has_failed:
        module.fail_json(**result)
    module.exit_json(**result)


def warn_of(module: AnsibleModule) -> Callable[[str], None]:
    """Return ``module.warn`` for texts that can quote rules."""
    return lambda warning: module.warn(_as_utf8(warning))


def _as_utf8(value: Any) -> Any:
    """Return a result in which bytes that are not UTF-8 are escaped, as in a diff. Ansible refuses such bytes."""
    if isinstance(value, str):
        return value if value.isascii() else value.encode(errors="backslashreplace").decode()
    if isinstance(value, Mapping):
        return {_as_utf8(key): _as_utf8(item) for key, item in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        return [_as_utf8(item) for item in value]
    return value


def outcome_of(action: Callable[[], dict[str, Any]], params: Mapping[str, Any]) -> tuple[dict[str, Any], bool]:
    """Return the result of an action or the message of its exception, and whether it has failed."""
    try:
        return action(), False
    except ReconcileError as error:
        return {"msg": _message(params, error), **error.details}, True
    except OutdatedAgentError as error:
        return {"msg": _message(params, error), "changed": False, AGENT_OUTDATED: True}, True
    except MissingKindError as error:
        cause = {WRONG_CLUSTER: True} if error.disproves_cluster else {}
        return {"msg": _message(params, error), "changed": False, **cause}, True
    except (NetfilterError, ValueError, PermissionError) as error:
        return {"msg": _message(params, error), "changed": False}, True


def _message(params: Mapping[str, Any], error: Exception) -> str:
    """Return the text of an error, which can quote rules. Ansible would print control characters as they are."""
    text = "\n".join(map(printable, str(error).split("\n")))
    is_offline = params.get("state") == "rendered" or bool(params.get("saves"))
    # A ValueError is about the input.
    advice = missing_privileges(error, uses_kernel=not is_offline and not isinstance(error, ValueError))
    return f"{advice}. The error was: {text}" if advice else text
