# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the kernel decides between the hooks: routes, forwarding, the check of the source address, and bridging."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from ...netfilter.kernel.routes import Route, table_name
from ...netfilter.model import IPV4
from ..model.assumptions import Assumption
from ..model.host import Host
from ..model.packets import DESTINATION, IN_INTERFACE, OUT_INTERFACE, SOURCE, Branch, Step
from ..model.ranges import NO_INTERFACE, interface_names, intersect, only_interface, subtract, union
from ..model.routing import MAIN_TABLE, NO_ROUTE, RECEIVED, UNICAST, Routing
from ..model.rules import ACCEPT, DROP, UNKNOWN, RuleVerdict
from ..model.splits import assume, in_field, split_all
from ..model.values import LOOPBACK, network_ranges

#: The effects of steps in which the kernel itself drops packets.
FORWARDING, UNROUTABLE, REVERSE_PATH, MARTIAN = "forwarding-off", "no-route", "rp-filter", "martian"
BRIDGE, LOST_REPLY, LINK_DOWN = "bridge-netfilter-off", "reply-not-translated", "link-down"
#: The setting that decides if no route matches at all.
LACKS_ROUTE = "there is no route to the destination"
_BRIDGES_ANYWAY = Assumption("it bridges translated packets although forwarding is off", "the version of the kernel")


def dropped(branch: Branch, effect: str, reason: str) -> RuleVerdict:
    """Return the verdict about packets that no rule has dropped."""
    return RuleVerdict(DROP, branch.after(Step("kernel", "", "", 0, reason, effect=effect)))


def not_evaluated(branch: Branch, subject: str) -> RuleVerdict:
    """Return the verdict about packets that meet something else than a rule, whose effect is unknown."""
    return RuleVerdict(UNKNOWN, branch.after(Step("kernel", "", "", 0, f"{subject} is not evaluated", effect=UNKNOWN)))


def arrive(host: Host, branch: Branch) -> RuleVerdict:
    """Return whether packets can come from their interface, and can be followed from there."""
    routing, name = host.routing, only_interface(branch.packets.in_interface)
    if routing is None or name is None or name not in routing.links:
        return RuleVerdict(ACCEPT, branch)
    if name in routing.stack.vrfs:
        return not_evaluated(branch, f"the VRF {routing.stack.vrfs[name]} of {name}")
    return _on_dead_link(routing, branch, name) if routing.links[name].is_down else RuleVerdict(ACCEPT, branch)


def depart(host: Host, branch: Branch) -> list[RuleVerdict]:
    """Return whether packets can leave through the links of their route."""
    routing, names = host.routing, branch.route.interfaces if branch.route else ()
    dead = [name for name in names if name in routing.links and routing.links[name].is_down] if routing else []
    if routing is None or not dead:
        return [RuleVerdict(ACCEPT, branch)]
    if len(dead) == len(names):
        return [_on_dead_link(routing, branch, dead[0])]
    lost, passing = assume(Assumption(f"the kernel picks {' or '.join(dead)}", "the next hop"))(branch)
    return list(filter(None, [lost and _on_dead_link(routing, lost, dead[0]),
                              passing and RuleVerdict(ACCEPT, passing)]))


def _on_dead_link(routing: Routing, branch: Branch, name: str) -> RuleVerdict:
    return dropped(branch, LINK_DOWN, f"the link {name} is down" + (" (no carrier)" if routing.links[name].up else ""))


def _on_unknown_route(routing: Routing, branch: Branch, route: Route) -> RuleVerdict | None:
    if route.others or route.selector:
        return not_evaluated(branch, f"`{' '.join(route.others) or route.selector}` of the route to {route.network}")
    if vrf := next((routing.stack.vrfs[name] for name in route.interfaces if name in routing.stack.vrfs), ""):
        return not_evaluated(branch, f"the VRF {vrf}")
    if routing.stack.vrfs and route == NO_ROUTE and branch.packets.in_interface == NO_INTERFACE:
        return not_evaluated(branch, "whether the process is in a VRF")
    return None


def route_output(host: Host, branch: Branch) -> list[RuleVerdict]:
    """Return the packets of a process with their routes, unless they have one."""
    if host.routing is None:
        return [RuleVerdict(ACCEPT, branch)]
    return [_on_unknown_route(host.routing, one, one.route or NO_ROUTE) or _without_route(one)
            or _with_loopback_address(host.routing, one, (one.route or NO_ROUTE).interfaces[0])
            or RuleVerdict(ACCEPT, one) for one in ([branch] if branch.route else host.routing.look_up(branch))]


def route_input(host: Host, branch: Branch, by_bridge: bool = False) -> Iterator[RuleVerdict]:
    """Yield arriving packets with their routes. ``by_bridge``: a bridge asks, because their destination is new."""
    routing, interface = host.routing, only_interface(branch.packets.in_interface)
    if routing is None:
        yield RuleVerdict(ACCEPT, branch)
        return
    groups, others = branch.split(DESTINATION, subtract(host.received, host.local))
    if groups is not None:
        yield RuleVerdict(ACCEPT, groups._replace(route=Route(0, "", "broadcast", 0, ("lo",))))
    for one in routing.look_up(others) if others else ():
        failure = (_with_loopback_address(routing, one._replace(route=None), interface)
                   or _without_forwarding(routing, one, interface)
                   or _on_unknown_route(routing, one, one.route or NO_ROUTE) or _without_route(one))
        if failure and by_bridge and stays_on_bridge(one) and _without_forwarding(routing, one, interface):
            passing, lost = assume(_BRIDGES_ANYWAY)(one) if host.family == IPV4 else (one, None)
            yield from filter(None, [passing and RuleVerdict(ACCEPT, passing),
                                     lost and _without_forwarding(routing, lost, interface)])
        elif failure or host.family != IPV4 or interface is None:
            yield failure or RuleVerdict(ACCEPT, one)
        else:
            yield from _check_source(host, routing, one, interface)


def _without_route(branch: Branch) -> RuleVerdict | None:
    route = branch.route or NO_ROUTE
    if route.type in (UNICAST, *RECEIVED) and route.interfaces:
        return None
    return dropped(branch, UNROUTABLE, unroutable_reason(route))


def unroutable_reason(route: Route) -> str:
    """Return why a route passes no packets."""
    if route.type in (NO_ROUTE.type, UNICAST, *RECEIVED):
        return LACKS_ROUTE
    if not route.network:
        return f"the routing rule {route.metric} (ip rule) has the action {route.type}"
    table = "" if route.table == MAIN_TABLE else f" table {table_name(route.table)}"
    return f"the route is `{route.type} {route.network}{table}`"


def _without_forwarding(routing: Routing, branch: Branch, interface: str | None) -> RuleVerdict | None:
    route = branch.route or NO_ROUTE
    if route.type in RECEIVED:
        return None
    name = f"net.{routing.family}.conf.all.forwarding"
    enabled = routing.sysctls[name] != "0"
    if routing.family == IPV4:
        name = f"net.ipv4.conf.{(interface or '').replace('.', '/')}.forwarding" if enabled else "net.ipv4.ip_forward"
        if interface in routing.links:
            enabled = bool(routing.links[interface or ""].sysctls["forwarding"])
    return None if enabled else dropped(branch, FORWARDING, f"{name} is 0")


def _with_loopback_address(routing: Routing, branch: Branch, interface: str | None) -> RuleVerdict | None:
    if (branch.route and branch.route.type in RECEIVED) or all(
            subtract(one, LOOPBACK[routing.family]) for one in (branch.packets.source, branch.packets.destination)):
        return None
    if routing.family != IPV4:
        return dropped(branch, MARTIAN, "IPv6 allows the address ::1 only on the loopback interface")
    return None if routing.sysctl(interface, "route_localnet") else dropped(
        branch, MARTIAN, "they have a loopback address, and net.ipv4.conf.all.route_localnet is 0")


def _check_source(host: Host, routing: Routing, branch: Branch, interface: str) -> Iterator[RuleVerdict]:
    own, other = branch.split(SOURCE, host.local)
    if own is not None:
        yield RuleVerdict(ACCEPT, own) if routing.sysctl(interface, "accept_local") else dropped(
            own, MARTIAN, "their source is an address of this node, and net.ipv4.conf.all.accept_local is 0")
    mode, route = routing.sysctl(interface, "rp_filter"), branch.route or NO_ROUTE
    if other is None or not mode:
        yield from [RuleVerdict(ACCEPT, other)] if other else ()
        return
    leaving = NO_INTERFACE if route.type in RECEIVED else interface_names(route.interfaces[0])
    for back, one in routing.way_back(other, leaving, bool(routing.sysctl(interface, "src_valid_mark"))):
        if back.selector or (back.others and not back.interfaces):
            yield not_evaluated(one, f"rp_filter with the route to {back.network}")
        # On an interface without an address, the loose mode is strict.
        elif back.type == UNICAST and (interface in back.interfaces or (mode != 1 and routing.networks(interface))):
            yield RuleVerdict(ACCEPT, one)
        else:
            yield dropped(one, REVERSE_PATH, f"rp_filter is {mode} on {interface}, and " + (
                f"the route to their source uses {', '.join(back.interfaces)}" if back.type == UNICAST else
                "there is no route to their source"))


def bridged(host: Host, branch: Branch) -> tuple[Branch | None, list[Branch]]:
    """Return the packets that a host on a bridge sends directly to another one there, and all others."""
    interface = only_interface(branch.packets.in_interface)
    if host.routing is None or not host.routing.is_bridge(interface):
        return None, [branch]
    hosts = subtract(union(map(network_ranges, host.routing.networks(interface or ""))), host.received)
    return split_all(branch, [in_field(DESTINATION, hosts), in_field(SOURCE, hosts)])


def stays_on_bridge(branch: Branch) -> bool:
    """Return whether the route of packets leads back to the bridge on which they have arrived."""
    route = branch.route or NO_ROUTE
    return route.type == UNICAST and route.interfaces == (only_interface(branch.packets.in_interface),)


def on_ports(routing: Routing, branch: Branch, run: Callable[[Branch], list[RuleVerdict]]) -> Iterator[RuleVerdict]:
    """Yield the verdicts of chains that see ports. The packets can use any port of their bridge."""
    sides = {side: word for side, word in ((IN_INTERFACE, "come from"), (OUT_INTERFACE, "go to"))
             if branch.packets[side] != NO_INTERFACE}
    entering = branch
    for side in sides:
        entering = entering.restrict(side, routing.ports(branch.packets[side]))
    for verdict in run(entering):
        one = verdict.branch
        for side, word in sides.items():
            if one.packets[side] != entering.packets[side]:
                names = [name for name in routing.links if intersect(interface_names(name), one.packets[side])]
                port = Assumption(f"packets {word} {' or '.join(names) or 'another port'}", "the port of the bridge")
                one = one._replace(assumptions=(*one.assumptions, (port, True)))
            one = one.restrict(side, branch.packets[side])
        yield RuleVerdict(verdict.name, one)


def bridge_bypass(routing: Routing, interface: str | None) -> str:
    """Return why packets between the ports of a bridge meet no rules for IP; empty if they do."""
    name = f"net.bridge.bridge-nf-call-{'iptables' if routing.family == IPV4 else 'ip6tables'}"
    if not routing.sysctls[name]:
        return "the module br_netfilter is not loaded"
    calls = routing.sysctls[name] != "0" or routing.family in routing.links[interface or ""].calls_netfilter
    return "" if calls else f"{name} is 0"
