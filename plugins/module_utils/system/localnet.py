# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a node wants the sysctl ``route_localnet``, and repairs a node that it leaves open.

``reconcile/iptables/route_localnet.py`` ties the sysctl to the rules between the runs of this step.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, NamedTuple

from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind, Risk
from ..kube_proxy.detect.past_runs import PastRun
from ..messages import first_names
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.conntrack import working_paths
from ..netfilter.model import IPV4
from ..reconcile.iptables import route_localnet
from ..reconcile.iptables.plan import IptablesPlan
from ..reconcile.iptables.route_localnet import NAME, OLD_LINE, LoopbackRules, lacks_services
from ..state_dir import LOCALNET, StateDir, read_text
from ..stored.format import StateError
from ..sysctl_files import without_line
from .changes import SystemChanges
from .end_state import ItemKind
from .localnet_options import names_loopback
from .system_change import SYSCTL

_WISH_TEXT = f"The node agent sets {NAME} after it has restored the service rules.\n"
_CLOSES = f"this run switches off {NAME}, which closes the node ports on 127.0.0.1"
#: The first byte of a loopback address, and the time limit for reading the tracked connections.
_LOOPBACK, _FLOW_SECONDS = 127, 10


class PlannedRun(NamedTuple):
    """What a check of kube-proxy's module has found, in place of what the node has."""

    #: None if they stay as they are.
    rules: LoopbackRules | None = None
    #: The JSON of a ``PastRun``.
    origins: Mapping[str, Any] | None = None


class LocalnetRequest(NamedTuple):
    """What a run of the role says about the sysctl."""

    #: Whether node ports on localhost are set or detected.
    is_asked: bool
    #: False with ``never`` and in a removal.
    is_allowed: bool
    #: True with ``always``.
    is_forced: bool
    #: Whether rules may follow that no later step of this run looks at.
    expects_rules: bool
    sysctl_file: str
    #: Empty if the node gets no agent.
    state_dir: str

    @property
    def marker(self) -> str:
        """The file that tells the agent about the wish; empty without an agent."""
        return os.path.join(self.state_dir, LOCALNET) if self.state_dir else ""


def planned_rules(plans: Iterable[Any]) -> LoopbackRules | None:
    """Return the rules after the ``DataplanePlan`` objects of kube-proxy's module; None if they have none of IPv4."""
    backends = [change.tables_after for plan in plans if isinstance(plan, IptablesPlan) for change in plan.changes
                if change.state.desired.family == IPV4]
    return LoopbackRules.of_tables(backends) if backends else None


def asks_for_localhost(run: PastRun) -> bool:
    """Return whether node ports on localhost were set or detected in a run. kube-proxy's default does not count."""
    def known(name: str) -> Any:
        return run.written(name) if name in run.given or not run.is_guess(name) else None

    return bool(known("localhost_nodeports")) or names_loopback(known("nodeport_addresses") or ())


def reconcile_localnet(request: LocalnetRequest, rules: LoopbackRules, changes: SystemChanges,
                       warn: Callable[[str], None]) -> None:
    """Note the wish, and give the sysctl its value. Raises ``StateError``."""
    was_on = route_localnet.is_on()
    was_wanted = route_localnet.is_wanted() or os.path.exists(request.marker)
    try:
        is_wanted = _is_wanted(request, rules, was_wanted)
        is_on = (is_wanted and rules.allow_sysctl) or (was_on and _stays_on(request, rules, warn))
        if not is_on:
            _warn_if_forced(request, rules, warn)
        has_old_line = _has_needless_line(request.sysctl_file)
    except NetfilterError as error:
        warn(f"{NAME} stays as it is, because the rules cannot be read: {error}")
        return
    if has_old_line:
        # No rollback may bring a line back that opens the node at boot.
        changes.edit_file(request.sysctl_file, without_line(str(read_text(request.sysctl_file)), OLD_LINE),
                          is_undone=False)
    if (is_wanted, is_on) != (route_localnet.is_wanted(), was_on):
        # A rollback restores the wish and not the value, which depends on the rules of that moment.
        changes.before_change(*route_localnet.record_for_rollback(was_wanted or was_on))
    _save_wish(request, is_wanted, is_on, changes)
    if is_wanted or is_on != was_on:
        changes.leaves(ItemKind.SYSCTL, NAME, str(int(is_on)), str(int(was_on)), is_required=False)
    if is_on != was_on:
        _switch(is_on, rules, changes)


def _closed_ports() -> list[Harm]:
    """Return the harm if tracked connections go to localhost, and from there to an endpoint."""
    harm = partial(Harm, HarmKind.LOCALHOST_PORTS, HarmKind.LOCALHOST_PORTS.value, cause=Cause.IN_USE)
    try:
        ports = sorted({path.port for path in working_paths(IPV4, time.monotonic() + _FLOW_SECONDS)
                        if path.destination >> 24 == _LOOPBACK != path.receiver >> 24})
    except NetfilterError as error:
        return [harm(f"{_CLOSES}, and their use is unknown: {error}", risk=Risk.UNKNOWN)]
    reason = (f"{_CLOSES}, although connections use {first_names(list(map(str, ports)))}. To keep them, set "
              "kube_nat_localhost_nodeports: true")
    return [harm(reason)] if ports else []


def _warn_if_forced(request: LocalnetRequest, rules: LoopbackRules, warn: Callable[[str], None]) -> None:
    if request.is_forced and not (request.expects_rules and lacks_services(rules)):
        warn(f"{NAME} is not set, although prerequisites_route_localnet is always. The service rules lack node ports "
             "on localhost, or the DROP that makes it safe")


def _has_needless_line(path: str) -> bool:
    # Without the line, the rule of another program would stop working at the next boot.
    return OLD_LINE in (read_text(path) or "").splitlines() and not route_localnet.foreign_translation()


def _is_wanted(request: LocalnetRequest, rules: LoopbackRules, was_wanted: bool) -> bool:
    if not request.is_allowed or not (request.is_asked or was_wanted):
        return False
    if rules.allow_sysctl:
        return request.is_asked
    # The wish has no effect with these rules. It stays, because a rollback can bring others back.
    return was_wanted or (request.expects_rules and lacks_services(rules))


def _stays_on(request: LocalnetRequest, rules: LoopbackRules, warn: Callable[[str], None]) -> bool:
    """Return whether a value stays that the collection does not want.

    The removal of an earlier release has left no trace but the value. So a node without the DROP is closed whoever has
    opened it, unless something shows that another program needs that.
    """
    if rules.has_drop and not route_localnet.is_ours(request.sysctl_file) and LoopbackRules.of_node().has_drop:
        return True
    user = route_localnet.other_user(request.sysctl_file)
    if user and not rules.has_drop:
        warn(route_localnet.open_warning(user))
    return bool(user)


def _save_wish(request: LocalnetRequest, is_wanted: bool, is_on: bool, changes: SystemChanges) -> None:
    has_marker, is_new = os.path.exists(request.marker), request.is_asked and (request.expects_rules or is_on)
    if request.marker and is_wanted and (has_marker or is_new):
        if not changes.check_mode:
            StateDir(request.state_dir).create()
        changes.write_own_file(request.marker, _WISH_TEXT)
    elif has_marker:
        changes.before_change(request.marker, _WISH_TEXT)
        changes.remove_file(request.marker)
    if not changes.check_mode:
        route_localnet.record(is_wanted)


def _switch(on: bool, rules: LoopbackRules, changes: SystemChanges) -> None:
    # If the rules close the node ports, too, their comparison shows the loss.
    if changes.check_mode and not on and rules.has_node_ports:
        changes.harms += _closed_ports()
    old, new = int(not on), int(on)
    changes.list_change(SYSCTL, NAME, f"{old} → {new}")
    changes.record(NAME, f"{old}\n", f"{new}\n")
    try:
        if not changes.check_mode:
            route_localnet.switch(on)
    except OSError as error:
        raise StateError(f"{NAME} is {old} and cannot be set to {new}: {error.strerror}. Set it from outside (for a "
                         "container, use the engine's option --sysctl), or change prerequisites_route_localnet if "
                         "this node does not need it") from None
