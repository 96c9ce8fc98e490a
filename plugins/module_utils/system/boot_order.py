# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the units that the ingress filter can wait for at boot.

The filter comes before ``network-pre.target``. To wait for a unit that comes after that target would be a cycle, which
systemd ends by leaving out any of its units, perhaps the network. The packaged firewalls come before the target. But a
node can have its own unit for one of them, or a local mount that waits for the network.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

#: The mounts with the state directory and Python, and the services that can flush the ruleset. The target has no mount
#: of a network disk, unlike ``RequiresMountsFor``.
_EARLIER = ("local-fs.target", "nftables.service", "firewalld.service", "ufw.service", "netfilter-persistent.service",
            "iptables.service", "ip6tables.service")
#: Takes units and properties. Returns the words of these properties for each unit.
ShowUnits = Callable[[Collection[str], Sequence[str]], Sequence[Mapping[str, Sequence[str]]]]


def units_before_filter(show: ShowUnits) -> list[str]:
    """Return the value of ``After`` for the unit of the filter. Raises what ``show`` raises."""
    later = _units_after_network(show)
    late = {name for unit in show(_EARLIER, ["Names", "After"]) if not later.isdisjoint(unit.get("After", ()))
            for name in unit.get("Names", ())}
    return [name for name in _EARLIER if name not in late]


def _units_after_network(show: ShowUnits) -> set[str]:
    """Return ``network-pre.target`` and all that a boot orders after it. The mounts of pods have no file."""
    asked: set[str] = set()
    later, names = {"network-pre.target"}, {"network-pre.target"}
    while names:
        asked |= names
        units = [unit for unit in show(sorted(names), ["Names", "Before", "FragmentPath"]) if unit.get("FragmentPath")]
        later.update(name for unit in units for name in unit.get("Names", ()))
        names = {name for unit in units for name in unit.get("Before", ())} - asked
    return later
