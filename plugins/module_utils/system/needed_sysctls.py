# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets the sysctls that a node needs, now and at boot."""

from __future__ import annotations

import glob
from collections.abc import Callable, Sequence

from ..state_dir import read_text
from ..stored.format import StateError
from ..sysctl_files import override_warnings, path_of, saved_value, with_value
from .advertisements import advertised_links
from .changes import SystemChanges
from .end_state import ABSENT, ItemKind
from .prepare_options import (
    BRIDGE_CALLS,
    NeededSysctl,
    PrepareOptions,
)
from .system_change import SYSCTL

_IP_FORWARD = NeededSysctl("net.ipv4.ip_forward", "prerequisites_ip_forward",
                           "the node does not forward IPv4 packets between pods and other networks")
_IPV6_FORWARDING = NeededSysctl("net.ipv6.conf.all.forwarding", "prerequisites_ipv6_forwarding",
                                "the node does not forward IPv6 packets between pods and other networks")
_ACCEPT_REDIRECTS = _IP_FORWARD._replace(name="net.ipv4.conf.all.accept_redirects", value="0")
#: What the kernel also sets when one of them changes.
_ALSO_SET = {_IP_FORWARD: ("ipv4/conf/*/forwarding", "ipv4/conf/all/accept_redirects"),
             _IPV6_FORWARDING: ("ipv6/conf/*/forwarding",)}


def accept_ra_sysctls() -> list[NeededSysctl]:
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


def enabled_sysctls(options: PrepareOptions) -> list[NeededSysctl]:
    """Return the sysctls that the options switch on."""
    sysctls = []
    if options.ip_forward:
        sysctls.append(_IP_FORWARD)
    if options.forwards_ipv6:
        sysctls.append(_IPV6_FORWARDING)
    if options.bridge_nf_call:
        sysctls += BRIDGE_CALLS
    return sysctls


def warn_about_ipv6(options: PrepareOptions, warn: Callable[[str], None]) -> None:
    """Name what the run leaves as it is, although it may be wrong. Other programs can depend on forwarding by now."""
    if options.ipv6_forwarding is not None or options.has_ipv6:
        return
    name, variable, current = _IPV6_FORWARDING.name, _IPV6_FORWARDING.variable, current_value(_IPV6_FORWARDING)
    # The fourth column is the scope.
    has_global_address = any(line.split()[3] == "00" for line in (read_text("/proc/net/if_inet6") or "").splitlines())
    is_saved = saved_value(read_text(options.sysctl_file) or "", name) == "1"
    if options.has_ipv6 is None and current == "0" and has_global_address:
        warn(f"{name} stays 0, because this run cannot tell whether the cluster has IPv6. Give it the cluster with its "
             f"Nodes, or set {variable}")
    elif options.has_ipv6 is False and has_global_address and is_saved:
        warn(f"the cluster has no IPv6, but {options.sysctl_file} switches {name} on. It stays, because other programs "
             f"may need it. If none does, delete that line and run sysctl -w {name}=0. Otherwise set {variable}: true")


def current_value(sysctl: NeededSysctl) -> str | None:
    """Return None if the sysctl does not exist."""
    text = read_text(f"/proc/sys/{path_of(sysctl.name)}")
    return None if text is None else text.strip()


def set_sysctls(first: Sequence[NeededSysctl], others: Sequence[NeededSysctl], path: str, changes: SystemChanges,
                warn: Callable[[str], None], new: Sequence[NeededSysctl] = ()) -> None:
    """Set sysctls now and at boot.

    ``first``: those without which no other one may be set. ``new``: those that a new kernel module has switched on.
    """
    text, errors = read_text(path) or "", []
    # The kernel deletes the routes from advertisements at the moment when forwarding is switched on.
    for sysctl in (*first, *others):
        current = current_value(sysctl) or (sysctl.value if sysctl in new and changes.check_mode else None)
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
    if sysctl == _IP_FORWARD and (redirects := current_value(_ACCEPT_REDIRECTS)) not in (None, "0"):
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
