# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The list options of the modules, from their tables, and values that are not quite lists."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import role_variables

VALUES = {"null": None, "text": "", "undefined": "{{ mistyped }}", "empty": []}
#: Each option with its module and its variable.
LIST_OPTIONS = [(module, option, name) for module in ARGUMENTS for option, name in role_variables(module).items()
                if ARGUMENTS[module]["argument_spec"][option]["type"] == "list"]


def is_refused(option: str, kind: str) -> bool:
    """Return whether a value is an error. For ``cluster``, an empty text was once the default of the roles."""
    return kind == "undefined" or (kind == "text" and option != "cluster")
