# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the module that the option ``nodenet_module`` names, for the roles and the playbooks plan and apply.

In each run, Ansible parses and packs all imports of each module. That takes longer than the module's work on a small
node, and these modules share most of their code. With this file, Ansible does it once.

A node compiles each import, so each branch imports only what the module of that name imports, before it starts.
"""

# pylint: disable=import-outside-toplevel,unused-import

from __future__ import annotations

import gc
import json
from typing import Any

from ansible.module_utils.basic import AnsibleModule, _load_params
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils import _zip_import  # noqa: F401
from ansible_collections.metal.nodenet.plugins.module_utils.commands.module_exit import MODULE_OPTION, exit_with


def main() -> None:
    """Run the module."""
    # Ansible provides this function for modules whose options depend on one of them.
    name = _load_params()[MODULE_OPTION]
    if name == "commit_guard":
        from ansible_collections.metal.nodenet.plugins.module_utils.commands import commit_guard
        _run_command(commit_guard.GuardOptions, commit_guard.run)
    elif name == "node_agent":
        from ansible_collections.metal.nodenet.plugins.module_utils.commands import node_agent
        _run_command(node_agent.NodeAgentOptions, node_agent.run)
    elif name == "outlook":
        from ansible_collections.metal.nodenet.plugins.module_utils.commands.outlook import outlook
        module = AnsibleModule({MODULE_OPTION: {"type": "str"}, "runs": {"type": "list", "elements": "dict"},
                                "compares_all": {"type": "bool", "default": False}}, supports_check_mode=True)
        runs = [_validated(run["module"], run["options"]) for run in module.params["runs"]]
        exit_with(module, lambda: outlook(runs, module.params["compares_all"]))
    elif name == "checks":
        _run_checks()
    elif name == "preview":
        _run_preview()
    else:
        from ansible_collections.metal.nodenet.plugins.module_utils.commands.run_module import run_module
        definition = _definition(name)
        run_module(_ansible_module(definition.options), definition)


def _run_checks() -> None:
    """Run several modules in check mode, up to one that fails. One with invalid options is left to run alone."""
    from ansible_collections.metal.nodenet.plugins.module_utils.commands.run_module import check_module
    module = AnsibleModule({MODULE_OPTION: {"type": "str"}, "runs": {"type": "list", "elements": "dict"}},
                           supports_check_mode=True)
    results = {}
    for run in module.params["runs"]:
        definition = _definition(run["module"])
        checked = ArgumentSpecValidator(**definition.options.module_arguments()).validate(run["options"])
        if checked.error_messages:
            break
        results[run["module"]] = check_module(definition, checked.validated_parameters)
        if results[run["module"]].get("failed"):
            break
    module.exit_json(changed=False, checked=results)


def _run_preview() -> None:
    from ansible_collections.metal.nodenet.plugins.module_utils.commands import preview
    module = AnsibleModule({MODULE_OPTION: {"type": "str"}, "request": {"type": "str"}},
                           supports_check_mode=True, no_log=True)
    # A run creates many small objects and no reference cycles, so garbage collection only costs time.
    gc.disable()
    exit_with(module, lambda: preview.preview_this_node(preview.PreviewRequest(*json.loads(module.params["request"]))))


def _run_command(options: Any, run: Any) -> None:
    module = _ansible_module(options)
    exit_with(module, lambda: run(options.from_params(module.params, module.check_mode), module.warn))


def _ansible_module(options: Any) -> AnsibleModule:
    arguments = options.module_arguments()
    arguments["argument_spec"] = {**arguments["argument_spec"], MODULE_OPTION: {"type": "str"}}
    module = AnsibleModule(**arguments, supports_check_mode=True)
    del module.params[MODULE_OPTION]
    return module


def _validated(name: str, options: dict[str, Any]) -> tuple[Any, dict[str, Any]]:
    """Return the definition of a module, and its parameters. The module has accepted these options before."""
    definition = _definition(name)
    validator = ArgumentSpecValidator(definition.options.module_arguments()["argument_spec"])
    return definition, validator.validate(options).validated_parameters


def _definition(name: str) -> Any:
    """Return the definition of a module that changes rules."""
    if name == "kube_nat_chains":
        from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import KUBE_NAT_CHAINS
        return KUBE_NAT_CHAINS
    if name == "calico_host_ips":
        from ansible_collections.metal.nodenet.plugins.module_utils.felix.host_ips.module import CALICO_HOST_IPS
        return CALICO_HOST_IPS
    from ansible_collections.metal.nodenet.plugins.module_utils.felix.entries.task import with_single_entries
    if name == "calico_masq":
        from ansible_collections.metal.nodenet.plugins.module_utils.felix.masquerade import entries, module
        return with_single_entries(module.CALICO_MASQ, entries.MASQUERADE_ENTRIES)
    if name == "floating_ip":
        from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips import entries, module
        return with_single_entries(module.FLOATING_IP, entries.FLOATING_IP_ENTRIES)
    if name == "service_loop_block":
        from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops import entries, module
        return with_single_entries(module.SERVICE_LOOP_BLOCK, entries.SERVICE_LOOP_ENTRIES)
    raise ValueError(f"{MODULE_OPTION}: {name} is not a module of the playbooks")


if __name__ == "__main__":
    main()
