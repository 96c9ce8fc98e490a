# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the definition of a module from the functions of a manager."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, TypeVar

from ..cluster.misspelled_input import misspelling_check
from ..netfilter.model import IPV4
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane, DataplanePlan
from ..reconcile.definition import ModuleDefinition
from .desired import ManagerRules
from .detect.dataplane import observed_dataplane
from .detect.detect import Adjust, detect
from .detect.families import KEPT_IPV6_OFF
from .iptables.state import render_state
from .module import Manager, dataplane_of
from .nftables.state import render_part
from .options import CalicoOptions

_Options = TypeVar("_Options", bound=CalicoOptions)
#: How a user gets the rules of each module while Felix runs.
_WITH_FELIX = {
    "calico_masq": "Set pools in Calico, with natOutgoing in an IPPool, and leave out this module",
    "floating_ip": "Felix writes the floating IPs of the annotation cni.projectcalico.org/floatingIPs itself. For "
                   "others, set mappings: that list works beside Felix, except with eBPF",
    "service_loop_block": "Set the ranges in Calico, with serviceClusterIPs, serviceExternalIPs or "
                          "serviceLoadBalancerIPs in the BGPConfiguration, and leave out this module",
    "calico_host_ips": "Felix finds the addresses of the node itself, so leave out this module"}


def calico_module(name: str, options: type[_Options],
                  read_manager: Callable[[_Options, Sequence[Any] | None, RunContext], Manager],
                  absent_rules: Callable[[str], ManagerRules], adjust: Adjust[_Options] | None = None,
                  **fields: Any) -> ModuleDefinition[_Options]:
    """Return the definition. ``read_manager`` reads the input. ``fields``: optional ones of ``ModuleDefinition``."""
    def build(params: _Options, objects: Sequence[Any] | None, context: RunContext) -> Dataplane:
        params.check()
        context.advice_beside_owner = _WITH_FELIX[name]
        if not params.exclusive:
            raise ValueError("exclusive: False is only for tasks of this module. An audit compares all entries")
        return dataplane_of(read_manager(params, objects, context), params, context.node, context.with_repairs)

    return ModuleDefinition(name, options, (absent_rules(IPV4).table,), build,
                            lambda family: render_state(absent_rules(family)),
                            partial(detect, absent_rules, adjust=adjust),
                            absent_part=lambda family: render_part(absent_rules(family)),
                            observed_changes=partial(observed_dataplane, absent_rules), kept=_kept,
                            input_check=misspelling_check, **fields)


def _kept(options: CalicoOptions, _plan: DataplanePlan) -> dict[str, Any]:
    return {KEPT_IPV6_OFF: True} if options.keeps_ipv6_off else {}
