# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The work of the role prerequisites: find missing commands, load br_netfilter, and set sysctls."""

from __future__ import annotations

import glob
import os
from collections.abc import Callable, Sequence
from typing import Any

from ..agent.earlier_runs import read_earlier_runs
from ..kube_proxy.detect.past_runs import PastRun, past_runs
from ..netfilter.errors import ToolError
from ..netfilter.kernel.process import find_tool, run_tool
from ..reconcile.iptables.route_localnet import LoopbackRules, claim_if_open
from ..reconcile.origin import Origin
from ..reconcile.owner import SERVICE_MODULE
from ..state_dir import StateDir, read_text
from ..stored.format import StateError
from ..sysctl_files import override_warnings, path_of, saved_value, with_value
from ..system.advertisements import advertised_links
from ..system.changes import SystemChanges
from ..system.end_state import ABSENT, END_STATE, PRESENT, ItemKind, presence
from ..system.localnet import LocalnetRequest, PlannedRun, asks_for_localhost, reconcile_localnet
from ..system.localnet_options import AFTER_RULES, ALONE
from ..system.prepare_options import (
    BR_NETFILTER,
    BRIDGE_CALLS,
    LOADED,
    MISSING,
    MODULES_TEXT,
    NOT_LOADED,
    XT_COMMENT,
    NeededSysctl,
    PrepareOptions,
)
from ..system.system_change import KERNEL_MODULE, SYSCTL

_IP_FORWARD = NeededSysctl("net.ipv4.ip_forward", "prerequisites_ip_forward",
                           "the node does not forward IPv4 packets between pods and other networks")
_IPV6_FORWARDING = NeededSysctl("net.ipv6.conf.all.forwarding", "prerequisites_ipv6_forwarding",
                                "the node does not forward IPv6 packets between pods and other networks")
_ACCEPT_REDIRECTS = _IP_FORWARD._replace(name="net.ipv4.conf.all.accept_redirects", value="0")
#: What the kernel also sets when one of them changes.
_ALSO_SET = {_IP_FORWARD: ("ipv4/conf/*/forwarding", "ipv4/conf/all/accept_redirects"),
             _IPV6_FORWARDING: ("ipv6/conf/*/forwarding",)}


def run(options: PrepareOptions, with_diff: bool, warn: Callable[[str], None],
        save_old: Callable[[str, str | None], None] | None = None,
        planned: PlannedRun | None = None) -> dict[str, Any]:
    """Run the module and return its result. Raises ``NetfilterError``.

    ``save_old``: see ``SystemChanges``. ``planned``: in check mode, what an earlier step would have written.
    """
    changes = SystemChanges(options.check_mode, save_old)
    if options.state == "absent":
        _localnet(options, planned, changes, warn)
        changes.remove_file(options.sysctl_file)
        changes.remove_file(options.modules_file)
    elif options.stage == AFTER_RULES:
        _localnet(options, planned, changes, warn)
    else:
        accept_ra = _accept_ra_sysctls() if options.forwards_ipv6 else []
        if options.install:
            required, optional = _missing(options)
            for tool in options.commands() + ([XT_COMMENT] if options.iptables else []):
                changes.leaves(ItemKind.TOOL, tool, PRESENT, presence(tool not in required))
            if options.packages or required or optional:
                return {"changed": False, MISSING: {"required": required, "optional": optional},
                        END_STATE: changes.result(with_diff)[END_STATE]}
        if options.stage == ALONE:
            _localnet(options, planned, changes, warn)
        elif not options.check_mode:
            claim_if_open()
        _warn_about_ipv6(options, warn)
        has_loaded = options.br_netfilter and _load_br_netfilter(options.modules_file, changes)
        _set_sysctls(accept_ra, _enabled_sysctls(options), options.sysctl_file, changes, warn,
                     BRIDGE_CALLS if has_loaded else ())
    return changes.result(with_diff)


def _accept_ra_sysctls() -> list[NeededSysctl]:
    """Return the sysctls that keep the routes from router advertisements. Refuses a node that would lose them."""
    links = advertised_links()
    reset = [link.name for link in links if link.is_reset]
    if reset:
        raise StateError(f"{', '.join(reset)} gets routes from router advertisements. With IPv6 forwarding, that needs "
                         "accept_ra=2, but ifupdown sets it to 1 when it starts the interface. Put the line "
                         "accept_ra 2 into its inet6 stanza in /etc/network/interfaces or interfaces.d, or set "
                         "prerequisites_ipv6_forwarding to false. Nothing was changed on this node")
    return [NeededSysctl(f"net.ipv6.conf.{link.name.replace('.', '/')}.accept_ra", _IPV6_FORWARDING.variable,
                         "IPv6 forwarding deletes the routes from router advertisements", "2", is_required=False)
            for link in links]


def _missing(options: PrepareOptions) -> tuple[list[str], list[str]]:
    """Return what the node lacks: what it must have, and what it gets only if its distribution has a package."""
    required = [command for command in options.commands() if not find_tool(command)]
    optional: list[str] = []
    # A container has no directory with modules.
    if not os.path.isdir(f"/lib/modules/{os.uname().release}") or not find_tool("modprobe"):
        return required, optional
    if not os.path.isdir("/sys/module/xt_comment") and not _can_load("xt_comment"):
        (required if options.iptables else optional).append(XT_COMMENT)
    if options.br_netfilter and not _has_br_netfilter() and not _can_load("br_netfilter"):
        optional.append(BR_NETFILTER)
    return required, optional


def tool_state(name: str) -> str:
    """Return the value of ``ItemKind.TOOL``."""
    return presence(name not in _missing(PrepareOptions(nftables=True, br_netfilter=False))[0])


def br_netfilter_state() -> str:
    """Return the value of ``ItemKind.KERNEL_MODULE``."""
    return LOADED if _has_br_netfilter() else NOT_LOADED


def _can_load(module: str) -> bool:
    try:
        run_tool([find_tool("modprobe") or "modprobe", "--dry-run", "--quiet", module])
    except ToolError:
        return False
    return True


def _has_br_netfilter() -> bool:
    return _is_br_netfilter_loaded() or _current_value(BRIDGE_CALLS[0]) is not None


def switched_bridge_values(br_netfilter: bool, bridge_nf_call: bool) -> list[str]:
    """Return the present values of the sysctls for bridges that these options switch on. A missing one is empty."""
    if not _has_br_netfilter():
        return [""] if br_netfilter and _can_load("br_netfilter") else []
    return ["0"] if bridge_nf_call and "0" in map(_current_value, BRIDGE_CALLS) else []


def _is_br_netfilter_loaded() -> bool:
    """Return whether it is loaded as a module. One that is built into the kernel does not have this file."""
    return os.path.exists("/sys/module/br_netfilter/initstate")


def _load_br_netfilter(modules_file: str, changes: SystemChanges) -> bool:
    """Return whether this run loads the module."""
    if _has_br_netfilter():
        changes.leaves(ItemKind.KERNEL_MODULE, "br_netfilter", LOADED, LOADED)
        if _is_br_netfilter_loaded():
            changes.write_own_file(modules_file, MODULES_TEXT)
    elif changes.check_mode and not find_tool("modprobe"):
        changes.notes.append("without modprobe, check mode cannot tell whether the kernel module br_netfilter is "
                             "available. If it is, a real run loads it and sets its sysctls.")
        changes.list_change(KERNEL_MODULE, "br_netfilter", "loaded if it is available")
    elif _can_load("br_netfilter"):
        changes.record("br_netfilter", "not loaded\n", "loaded\n")
        changes.list_change(KERNEL_MODULE, "br_netfilter", "loaded")
        changes.leaves(ItemKind.KERNEL_MODULE, "br_netfilter", LOADED, NOT_LOADED)
        for sysctl in BRIDGE_CALLS:
            changes.list_change(SYSCTL, sysctl.name, f"none → {sysctl.value}")
        # To load it switches these on. With all of them off, it has no effect.
        for tool in ("iptables", "ip6tables", "arptables"):
            changes.before_change(f"/proc/sys/net/bridge/bridge-nf-call-{tool}", "0")
        if not changes.check_mode:
            run_tool([find_tool("modprobe") or "modprobe", "br_netfilter"])
        changes.write_own_file(modules_file, MODULES_TEXT)
        return True
    else:
        changes.notes.append("the kernel module br_netfilter is not available. iptables does not see packets between "
                             "pods on the same bridge. If this is a container, load the module on its host.")
    return False


def _enabled_sysctls(options: PrepareOptions) -> list[NeededSysctl]:
    sysctls = []
    if options.ip_forward:
        sysctls.append(_IP_FORWARD)
    if options.forwards_ipv6:
        sysctls.append(_IPV6_FORWARDING)
    if options.bridge_nf_call:
        sysctls += BRIDGE_CALLS
    return sysctls


def _warn_about_ipv6(options: PrepareOptions, warn: Callable[[str], None]) -> None:
    """Name what the run leaves as it is, although it may be wrong. Other programs can depend on forwarding by now."""
    if options.ipv6_forwarding is not None or options.has_ipv6:
        return
    name, variable, current = _IPV6_FORWARDING.name, _IPV6_FORWARDING.variable, _current_value(_IPV6_FORWARDING)
    # The fourth column is the scope.
    has_global_address = any(line.split()[3] == "00" for line in (read_text("/proc/net/if_inet6") or "").splitlines())
    is_saved = saved_value(read_text(options.sysctl_file) or "", name) == "1"
    if options.has_ipv6 is None and current == "0" and has_global_address:
        warn(f"{name} stays 0, because this run cannot tell whether the cluster has IPv6. Give it the cluster with its "
             f"Nodes, or set {variable}")
    elif options.has_ipv6 is False and has_global_address and is_saved:
        warn(f"the cluster has no IPv6, but {options.sysctl_file} switches {name} on. It stays, because other programs "
             f"may need it. If none does, delete that line and run sysctl -w {name}=0. Otherwise set {variable}: true")


def _localnet(options: PrepareOptions, planned: PlannedRun | None, changes: SystemChanges,
              warn: Callable[[str], None]) -> None:
    rules, origins = planned or PlannedRun()
    is_allowed = options.state == "present" and options.route_localnet != "never"
    is_asked = options.route_localnet == "always" or options.localhost_nodeports
    if is_allowed and is_asked is None:
        runs = [PastRun.from_json(origins, Origin.EARLIER_RUN)] if origins else past_runs(
            read_earlier_runs(StateDir(options.state_dir), SERVICE_MODULE))
        is_asked = any(map(asks_for_localhost, runs[:1]))
    request = LocalnetRequest(bool(is_asked), is_allowed, is_allowed and options.route_localnet == "always",
                              options.stage == ALONE, options.sysctl_file,
                              options.state_dir if options.has_agent else "")
    reconcile_localnet(request, rules or LoopbackRules.of_node(), changes, warn)


def _current_value(sysctl: NeededSysctl) -> str | None:
    text = read_text(f"/proc/sys/{path_of(sysctl.name)}")
    return None if text is None else text.strip()


def _set_sysctls(first: Sequence[NeededSysctl], others: Sequence[NeededSysctl], path: str, changes: SystemChanges,
                 warn: Callable[[str], None], new: Sequence[NeededSysctl] = ()) -> None:
    """Set sysctls now and at boot.

    ``first``: those without which no other one may be set. ``new``: those that a new kernel module has switched on.
    """
    text, errors = read_text(path) or "", []
    # The kernel deletes the routes from advertisements at the moment when forwarding is switched on.
    for sysctl in (*first, *others):
        current = _current_value(sysctl) or (sysctl.value if sysctl in new and changes.check_mode else None)
        if current is None:
            changes.notes.append(f"{sysctl.name} does not exist and is not set. Without it, {sysctl.consequence}.")
            continue
        try:
            _set_now(sysctl, current, changes)
        except OSError as error:
            errors.append(f"{sysctl.name} is {current} and cannot be set to {sysctl.value}: {error.strerror}. Without "
                          f"it, {sysctl.consequence}. Set it from outside (for a container, use the engine's option "
                          f"--sysctl), or change {sysctl.variable} if this node does not need it")
            if sysctl in first:
                break
        else:
            changes.leaves(ItemKind.SYSCTL, sysctl.name, sysctl.value, current, sysctl.is_required)
            changes.leaves(ItemKind.SAVED_SYSCTL, f"{sysctl.name} in {path}", sysctl.value,
                           saved_value(text, sysctl.name) or ABSENT, sysctl.is_required)
            text = with_value(text, sysctl.name, sysctl.value)
    changes.edit_file(path, text)
    if errors:
        raise StateError(errors[0])
    saved = {sysctl.name: sysctl.value for sysctl in (*first, *others) if saved_value(text, sysctl.name)}
    for warning in override_warnings(saved, path, text):
        warn(warning)


def _set_now(sysctl: NeededSysctl, current: str, changes: SystemChanges) -> None:
    if current == sysctl.value:
        return
    changes.list_change(SYSCTL, sysctl.name, f"{current} → {sysctl.value}")
    if sysctl == _IP_FORWARD and (redirects := _current_value(_ACCEPT_REDIRECTS)) not in (None, "0"):
        changes.list_change(SYSCTL, _ACCEPT_REDIRECTS.name, f"{redirects} → 0")
    if not changes.check_mode:
        for path in (path for pattern in _ALSO_SET.get(sysctl, ()) for path in glob.glob(f"/proc/sys/net/{pattern}")):
            # Forwarding of all links is restored first, because that sets these again.
            if not path.endswith("/all/forwarding") and (value := read_text(path)) is not None:
                changes.before_change(path, value)
        changes.before_change(f"/proc/sys/{path_of(sysctl.name)}", current)
        with open(f"/proc/sys/{path_of(sysctl.name)}", "w", encoding="ascii") as file:
            file.write(sysctl.value)
    changes.record(sysctl.name, f"{current}\n", f"{sysctl.value}\n")
