# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find kube-proxy or Felix if it has started since a guard was armed. The rules are then no longer those of the run."""

from __future__ import annotations

import os
from collections.abc import Collection

from ...netfilter.kernel.embedded_proxy import runs_proxy
from ...netfilter.kernel.process_tree import read_process
from ...netfilter.kernel.programs import (
    EMBEDDING_PROGRAMS,
    FELIX_PROGRAMS,
    PROXY_PROGRAMS,
    OtherProgram,
    describe,
    running_programs,
)
from ..last_applied import MODULE_ORDER
from . import clock
from .guard import ArmedGuard

SERVICE_MODULE = "kube_nat_chains"


def successors(armed: ArmedGuard) -> dict[str, list[OtherProgram]]:
    """Return the modules whose rules such a program manages, each with its processes.

    A program that already ran when the guard was armed does not count: the run could only write with ``takeover``.
    """
    armed_at = clock.uptime() - armed.age
    proxies = running_proxies()
    felix = running_programs(FELIX_PROGRAMS)
    programs = {module: proxies if module == SERVICE_MODULE else felix for module in MODULE_ORDER}
    return {module: owners for module, owners in programs.items()
            if owners and not any(_started_before(owner, armed_at) for owner in owners)}


def running_proxies() -> list[OtherProgram]:
    """Return the processes of kube-proxy, and of programs in which it is switched on."""
    return [program for program in running_programs(PROXY_PROGRAMS)
            if program.name not in EMBEDDING_PROGRAMS or runs_proxy(program.pid)]


def describe_successors(programs: dict[str, list[OtherProgram]], modules: Collection[str]) -> list[str]:
    """Return a sentence without its full stop for each program that manages the rules of some of these modules."""
    modules_of: dict[str, list[str]] = {}
    for module, owners in programs.items():
        if module in modules:
            modules_of.setdefault(describe(owners), []).append(module)
    return [f"{owner} and has started since the guard was armed, so the rules of {', '.join(names)} are left to it"
            for owner, names in modules_of.items()]


def _started_before(program: OtherProgram, uptime: float) -> bool:
    process = read_process(int(program.pid))
    # The kernel rounds the start down to a tick.
    return process is not None and (process.started + 1) / os.sysconf("SC_CLK_TCK") < uptime
