# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the modules of a node in one execution, because to start one costs more than its work on a small node.

Check mode changes no rules, so the result of a module does not depend on when it runs. The options of later modules
are a guess: a result is used only if its module then has exactly these options.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ...module_utils.commands.arguments import ARGUMENTS
from ..common.settings import KUBE_PROXY, Options, Variables


class Checked(NamedTuple):
    """A run of a module in check mode."""

    options: dict[str, Any]
    #: The arguments that the node has got.
    sent: dict[str, Any]
    result: dict[str, Any]


class CheckedAhead:
    """The results of the modules of one host whose turn has not come yet."""

    def __init__(self, modules: Sequence[str], guess_options: Callable[[str], Options]) -> None:
        """``modules``: those that are switched on, in their order."""
        self._modules, self._guess_options = modules, guess_options
        self.waiting: dict[str, Checked] = {}

    def check(self, action: Any, module: str, options: Options, variables: Mapping[str, Any]) -> Checked:
        """Return the run of a module. ``action``: the plugin of ``kube_nat_chains``, for a task in check mode."""
        checked = self.waiting.pop(module, None)
        if checked and _as_text(checked.options) == _as_text(options.values):
            return checked
        position = self._modules.index(module)
        # A wrong guess of kube-proxy's mode is corrected once. The warning about a loop needs the task of each module.
        if set(self._modules[:position]) <= {KUBE_PROXY} and "ansible_loop_var" not in variables:
            later = self._later_options(self._modules[position + 1:])
            self.waiting = action.check_modules({module: options, **later}, variables) if later else {}
            if module in self.waiting:
                return self.waiting.pop(module)
        result = action.run_module(options, variables)
        return Checked(options.values, action.sent_arguments, result)

    def check_blanks(self, action: Any, module: str, variables: Mapping[str, Any]) -> None:
        """Before the first module writes, raise ``AnsibleActionFail`` if a later one has blanks and would fail."""
        position = self._modules.index(module)
        # Tags can leave out kube-proxy's module.
        if not set(self._modules[:position]) <= {KUBE_PROXY}:
            return
        later = {name: options for other in self._modules[position + 1:]
                 for name, options in self._later_options([other]).items() if "blanks" in options.values}
        for name, options in later.items():
            # These two judge a plan that may depend on what the earlier modules write.
            options.values.pop("refuse", None)
            options.values.pop("expect_plan", None)
            if errors := ArgumentSpecValidator(**ARGUMENTS[name]).validate(options.values).error_messages:
                raise AnsibleActionFail(f"{name}: {options.name_variables('; '.join(errors))}")
        for name, checked in (action.check_modules(later, variables) if later else {}).items():
            if checked.result.get("failed"):
                raise AnsibleActionFail(f"{name}: {checked.result.get('msg')}")

    def _later_options(self, modules: Sequence[str]) -> dict[str, Options]:
        options = {}
        for module in modules:
            try:
                options[module] = self._guess_options(module)
            except (AnsibleError, ValueError, TypeError):
                # That module reports the error, unless an earlier result gives its variable a value.
                break
        return options


def assume_results(variables: Variables, modules: Sequence[str]) -> Variables:
    """Return the variables for a guess. Until its module has run, kube-proxy has the mode that its variable says."""
    if KUBE_PROXY in modules and not variables.raw.get("kube_nat_result"):
        return variables.with_values({"kube_nat_result": {"changed": False}})
    return variables


def _as_text(options: dict[str, Any]) -> str:
    return json.dumps(options, default=str)
