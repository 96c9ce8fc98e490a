# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the work of the role prerequisites alone, as a module."""

from ansible.module_utils.basic import AnsibleModule
from ansible_collections.metal.nodenet.plugins.module_utils.commands.prepare_node import run
from ansible_collections.metal.nodenet.plugins.module_utils.runs.module_exit import WARNINGS, exit_with
from ansible_collections.metal.nodenet.plugins.module_utils.system.prepare_options import PrepareOptions


def main() -> None:
    """Run the module."""
    module = AnsibleModule(argument_spec=PrepareOptions.argument_spec(), supports_check_mode=True)
    options = PrepareOptions.from_params(module.params, module.check_mode)
    warnings: list[str] = []
    exit_with(module, lambda: run(options, module._diff, warnings.append), **{WARNINGS: warnings})
