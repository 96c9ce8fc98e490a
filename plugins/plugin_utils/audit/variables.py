# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the variables of the role ``node`` to options of modules, as its tasks do."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, NamedTuple

from ansible.module_utils.parsing.convert_bool import boolean
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.commands.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import ZONE_LABEL
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.plugin_utils.kubespray import kubespray_options

KUBE_PROXY = "kube_nat_chains"
#: Options that the role ``node`` passes to all modules. A variable of the inner role overrides them.
_SHARED = {"node_name": "node_name", "node_labels": "node_labels", "node_addresses": "node_addresses", **{
    name: f"node_{name}" for name in ("cluster", "state", "state_dir", "families", "backend", "lock_timeout",
                                      "takeover", "verify", "diff_limit")}}
#: Options with one variable for all modules of Calico.
_CALICO = (*_SHARED, "calico_version", "rule_hashes", "insert_mode", "dataplane", "remote_src", "saves")
#: Options for which the roles take an empty value as no value.
_NOT_EMPTY = ("cluster", "families", "node_name", "node_labels", "node_addresses", "allowed_external_ips", "saves",
              "addresses")
#: Options that only concern runs that write.
_IGNORED = ("remember", "guard", "expect_plan", "refuse", "cluster_sha256", "review")


class RoleVariables(NamedTuple):
    """The variables of one host."""

    #: Returns the value of a variable; None if it is not set.
    value: Callable[[str], Any]
    #: The names of the extra variables.
    extra: Collection[str]

    def modules(self, has_calico: bool) -> list[str]:
        """Return the modules that are switched on."""
        calico = [name for name in MODULE_ORDER if name != KUBE_PROXY and self._is_on(prefix_of(name), True)]
        return [KUBE_PROXY] * self._is_on("node_kube_nat", True) + calico * self._is_on("node_calico_nat", has_calico)

    def names(self, module: str) -> dict[str, str]:
        """Return the variable of each option of a module."""
        return {option: self._name(module, option) for option in ARGUMENTS[module]["argument_spec"]
                if option not in _IGNORED}

    def options(self, module: str) -> dict[str, Any]:
        """Return the options of a module that variables set."""
        names = self.names(module)
        found = {option: self.value(name) for option, name in names.items()}
        if names.get("node_labels") == "node_labels" and self.value("node_zone"):
            found["node_labels"] = {ZONE_LABEL: self.value("node_zone")}
        found.update(kubespray_options(found, self.value))
        return {option: value for option, value in found.items()
                if value is not None and (value or option not in _NOT_EMPTY)}

    def _name(self, module: str, option: str) -> str:
        name = f"{prefix_of(module)}_{option}"
        has_own = option == "dataplane" and module in ("calico_masq", "floating_ip") and self.value(name) is not None
        if module != KUBE_PROXY and option in _CALICO and not has_own:
            name = f"calico_nat_{option}"
        if option not in _SHARED:
            return name
        # All modules share the state directory with the node agent; see change/imposed.py.
        is_set = name in self.extra if option == "state_dir" else self.value(name) is not None
        return name if is_set else _SHARED[option]

    def _is_on(self, name: str, default: bool) -> bool:
        value = self.value(name)
        try:
            return default if value is None else bool(boolean(value))
        except TypeError:
            raise ValueError(f"{name}: {short_repr(value)} is neither true nor false") from None


def prefix_of(module: str) -> str:
    """Return what the variables of a module begin with."""
    return "kube_nat" if module == KUBE_PROXY else f"calico_nat_{module.removeprefix('calico_')}"
