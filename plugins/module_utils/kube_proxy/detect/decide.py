# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides the value of each option that no task sets.

An option is configured, shown by the rules, or has its default. Rules that a run wrote with a default, or with a value
of its task, show nothing. All other rules are evidence, and so is what a node has kept of them. Configuration wins if
it fits the evidence. If the evidence shows a limit and not where it lies, the option is unknown.

The *author* of an option is the earlier run whose value the node has, or has lost. The first case that applies decides:

====  ==========================================================  ====================================================
case  condition                                                   value
====  ==========================================================  ====================================================
1     kube-proxy runs and answers                                 that of kube-proxy
2     the ConfigMap has the option, and may replace case 3 or 4   that of the ConfigMap
3     the option has an author that did not guess                 that of the author
4     the option has no author, and the rules show it             that of the rules
5     ``detect_local``, unless kube-proxy's rules have none       see ``pod_networks.py``
6     the node is new, and the other nodes know the option        see ``other_nodes.py``
7     otherwise                                                   the default
====  ==========================================================  ====================================================

The ConfigMap replaces the value of case 3 or 4 as follows. If it does not, a warning names both, except in case c.

====  ==========================================================  ====================================================
case  condition                                                   the ConfigMap wins
====  ==========================================================  ====================================================
a     there is no such value                                      always
b     the rules show the value                                    if it fits the rules
c     the author had it from a running kube-proxy                 never
d     the author's task has set the option, or both are equal     always
e     the author had it from the ConfigMap                        unless it would open node ports on all addresses
f     another option than the addresses of node ports             if it gives the same rules
g     the author had these addresses from rules                   if it fits those rules
h     otherwise                                                   if it selects the addresses that other nodes gave
====  ==========================================================  ====================================================

Addresses of node ports that only rules tell are checked last, and the first case that applies decides:

====  ==========================================================  ====================================================
case  condition                                                   result
====  ==========================================================  ====================================================
i     the rules leave a gap, and have an address                  unknown; a comparison uses the value
j     the rules leave a gap, and have no address                  unknown; a comparison uses the default
k     they have an address that the node has lost                 the value, with a warning
l     they close a family in which the Node object has addresses  the value, with a warning
m     otherwise                                                   the value
====  ==========================================================  ====================================================
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ...netfilter.rules.addresses import family_of, parse_network
from ...reconcile.origin import Origin
from ..modes import mode_named
from .cluster import ClusterClues
from .node_ports import NODE_PORTS, NodePorts, selected_addresses
from .other_nodes import Choice, OtherNodes
from .past_runs import Known, PastRun
from .pod_networks import NODE_CIDR, PodNetworks
from .sources import DEFAULTS, LAYOUT, conflict

DETECT_LOCAL = "detect_local"
_ADVICE = (f"No source tells which networks kube-proxy had. Set {NODE_PORTS}, or add the ConfigMap "
           "kube-system/kube-proxy to the cluster")


class Evidence(NamedTuple):
    """What the rules on a node show."""

    #: An option on which no rule depends is missing.
    options: Mapping[str, Any] = {}
    #: The versions that write such rules, the oldest first; none if the rules do not tell.
    versions: Sequence[str] = ()
    node_ports: NodePorts | None = None


class Decision(NamedTuple):
    """The value of one option."""

    known: Known
    #: Where this run has read it, for the result ``detected``.
    source: Origin
    warning: str = ""
    #: Why the value is only good for a comparison; empty if rules may be written with it.
    unknown: str = ""


@dataclass(frozen=True)
class Clues:
    """All that tells options on one node."""

    evidence: Evidence = field(default_factory=Evidence)
    cluster: ClusterClues = field(default_factory=ClusterClues)
    #: The most recent one first.
    past: Sequence[PastRun] = ()
    #: The address families of the run, and the addresses of the node. Without addresses, none counts as a former one.
    families: Sequence[str] = ()
    addresses: Collection[str] = ()
    #: The mode of the run.
    mode: str = ""
    #: All options, if kube-proxy runs and answers.
    running: Mapping[str, Any] = field(default_factory=dict)
    #: A kube-proxy runs, whether or not it answers. So the rules are its own.
    has_proxy: bool = False
    #: Reads the networks of pods. None if the run has not read the cluster, or if its task sets ``detect_local``.
    pod_networks: Callable[[], PodNetworks] | None = None
    #: Only a new node has their offers.
    others: OtherNodes = field(default_factory=OtherNodes)

    def decide(self, name: str) -> Decision:
        """Return the value of one of the options in ``DEFAULTS``."""
        if name in self.running:  # Case 1.
            return Decision(Known(self.running[name], Origin.RUNNING), Origin.RUNNING)
        author = self.author(name)
        kept = self._kept(name, author)
        if name in self.cluster.options and self._takes_configuration(name, kept, author):  # Case 2.
            configured = Known(self.cluster.options[name], Origin.PROXY_CONFIG)
            # Nodes can recognise the same pods in different ways.
            unknown = "" if name == DETECT_LOCAL else self.others.disagreement(name, configured)
            return Decision(configured, self._source(name, configured, author), unknown=unknown)
        if kept is None:
            return self._without_own_source(name, author)
        source = self._source(name, kept, author)
        decision = Decision(kept, source, self._warning_about_conflict(name, kept, source))
        if name == NODE_PORTS and kept.origin is Origin.RULES:
            return self._checked(decision, author)
        return decision

    @property
    def is_new(self) -> bool:
        """Whether nothing on the node tells any option."""
        return not (self.running or self.past) and self.evidence == Evidence()

    @property
    def is_provisional(self) -> bool:
        """Whether the node has got its rules while the other nodes could not be read."""
        last = self.past[0] if self.past and not self.running else None
        return bool(last and last.derived(NODE_PORTS) and NODE_PORTS not in last.given)

    def known_layout(self, layout: str, source: Origin) -> Known:
        """Return a detected version with its origin. One that the node has only kept has that of the earlier run."""
        if source in (Origin.LAST_APPLIED, Origin.RULES):
            for run in reversed(self.past):
                known: Known | None = run.options.get(LAYOUT)
                if known and known.value == layout:
                    return known
        return Known(layout, source)

    def author(self, name: str) -> PastRun | None:
        """Return the earlier run whose value the node has, or has lost; None if another program wrote the rules."""
        # A default must not hide what another run knew.
        runs = sorted((run for run in self.past if name in run.options or name in run.given),
                      key=lambda run: run.is_guess(name) and name not in run.given)
        if self.has_proxy and self._shows(name):
            runs = [run for run in runs if name not in run.given and not run.is_guess(name)]
        for run in runs:
            if self._is_written_by(name, run):
                return run
        return next((run for run in runs if self._overrules_drift(name, run)), None)

    def _is_written_by(self, name: str, run: PastRun) -> bool:
        # The Node object may have had other addresses, and the service nodenet-follow uses the present ones.
        primaries = run.primary, [*run.primary, *self.cluster.primary]
        return any(self._fits(name, run.written(name), primary) for primary in primaries)

    def _overrules_drift(self, name: str, run: PastRun) -> bool:
        """Return whether the last-applied configuration wins against rules that differ. It never lifts a limit."""
        if run.place is not Origin.LAST_APPLIED or name in run.given or (run.is_guess(name) and not run.derived(name)):
            return False
        if name != NODE_PORTS or self.evidence.node_ports is None:
            return True
        value, origin = run.options[name]
        if self.evidence.node_ports.limited and origin is Origin.RULES:
            return False
        return not self.evidence.node_ports.is_lifted_by(value, [*run.primary, *self.cluster.primary])

    def _kept(self, name: str, author: PastRun | None) -> Known | None:
        """Return the value that the node has without the ConfigMap; None if only the default is left."""
        if author is None:  # Case 4.
            return self._shown(name)
        if author.is_guess(name):
            return None
        return author.options[name]  # Case 3.

    def _without_own_source(self, name: str, author: PastRun | None) -> Decision:
        """Return the value of an option that neither the node nor the ConfigMap tells."""
        last = author.derived(name) if author else None
        # Cases 5 and 6.
        choice = Choice(self._derived_pod_networks(last)) if name == DETECT_LOCAL else self.others.choose(name, last)
        if choice.known:
            return Decision(choice.known, choice.known.origin, choice.warning)
        default = Known(DEFAULTS[name], Origin.DEFAULT)  # Case 7.
        return Decision(default, self._source(name, default, author),
                        choice.warning or self._warning_about_reset(name, author), choice.unknown)

    def _derived_pod_networks(self, last: Known | None) -> Known | None:
        """Return ``detect_local`` for a node on which nothing shows it; None if it stays without one."""
        if self.pod_networks is None:
            return last
        # In nftables mode and with masquerade_all, no rule shows that kube-proxy had none. The other options tell
        # whether the node has got its first rules from kube-proxy.
        if last is None and any(self.decide(name).known.origin is Origin.RULES for name in DEFAULTS
                                if name != DETECT_LOCAL):
            return None
        if last and last.value == NODE_CIDR and not self.cluster.pod_cidrs and self.evidence.options.get(DETECT_LOCAL):
            # The cluster file has lost the Node.
            last = last._replace(value=self.evidence.options[DETECT_LOCAL])
        return self.pod_networks().detect_local(last, self.others.choose(DETECT_LOCAL).known)

    def _takes_configuration(self, name: str, kept: Known | None, author: PastRun | None) -> bool:
        """Return whether the value of the ConfigMap replaces what the rules or an earlier run tell."""
        configured = self.cluster.options[name]
        if kept is None:  # Case a.
            return True
        if author is None:  # Case b.
            return self._configuration_fits(name, configured)
        if kept.origin is Origin.RUNNING:  # Case c. A node can have flags or a configuration of its own.
            return False
        if name in author.given or configured == kept.value:  # Case d.
            return True
        if kept.origin is Origin.PROXY_CONFIG:  # Case e. The ConfigMap may have lost the field.
            opens_all_addresses = name == NODE_PORTS and not configured and not self._default_addresses()
            return not opens_all_addresses
        if name != NODE_PORTS:  # Case f.
            return _gives(name, configured, kept.value, self.cluster.pod_cidrs)
        if kept.origin is Origin.RULES:  # Case g.
            ports = NodePorts.of_value(kept.value, self._default_addresses())
            return ports.fits(configured, self.cluster.primary, self.addresses)
        return kept.origin is Origin.OTHER_NODES and self._selected(configured) == self._selected(kept.value)  # Case h.

    def _selected(self, value: Sequence[str]) -> list[str]:
        return selected_addresses(value or self._default_addresses(), self.cluster.primary, self.addresses)

    def _configuration_fits(self, name: str, configured: Any) -> bool:
        """Return whether the rules do not contradict the value of the ConfigMap."""
        values = [configured]
        if name == NODE_PORTS and not configured and self._default_addresses():
            # An empty list has another meaning in each mode.
            values = [[], self._default_addresses()]
        return any(self._fits(name, value, self.cluster.primary) for value in values)

    def _default_addresses(self) -> Sequence[str]:
        """Return the limit that node ports have by default in the mode of the run."""
        if not self.cluster.primary:
            # Without the addresses of the Node object, the default of nftables mode is no limit.
            return ()
        return mode_named(self.mode).default_nodeport_addresses

    def _fits(self, name: str, value: Any, primary: Sequence[str]) -> bool:
        """Return whether the rules do not contradict a value."""
        if name == NODE_PORTS:
            return self.evidence.node_ports is None or self.evidence.node_ports.fits(value, primary, self.addresses)
        shown = self.evidence.options
        return name not in shown or _gives(name, value, shown[name], self.cluster.pod_cidrs)

    def _shows(self, name: str) -> bool:
        return self.evidence.node_ports is not None if name == NODE_PORTS else name in self.evidence.options

    def _shown(self, name: str) -> Known | None:
        """Return a value that gives the rules of the node."""
        ports = self.evidence.node_ports
        if name == NODE_PORTS and ports is not None:
            is_default = not ports.limited and not ports.addresses and ports.fits([], self.cluster.primary, ())
            return Known([] if is_default else ports.value(self.families), Origin.RULES)
        if not self._shows(name):
            return None
        value, pod_cidrs = self.evidence.options[name], self.cluster.pod_cidrs
        if name == DETECT_LOCAL and pod_cidrs and _gives(name, NODE_CIDR, value, pod_cidrs):
            value = NODE_CIDR
        return Known(value, Origin.RULES)

    def _source(self, name: str, known: Known, author: PastRun | None) -> Origin:
        places = [run.place for run in self.past if name not in run.given and run.options.get(name) == known]
        if Origin.LAST_APPLIED in places:
            return Origin.LAST_APPLIED
        is_reset = author is not None and name in author.given
        if self._shows(name) and not is_reset and (
                known.origin is Origin.RULES or self._fits(name, known.value, self.cluster.primary)):
            return Origin.RULES
        is_configured = known.origin is Origin.PROXY_CONFIG and self.cluster.options.get(name, ()) == known.value
        if author is None or is_configured or known.origin is Origin.DEFAULT:
            return known.origin
        return author.place

    def _checked(self, decision: Decision, author: PastRun | None) -> Decision:
        """Return the decision about node ports that only rules tell, with what they leave open."""
        ports = NodePorts.of_value(decision.known.value)
        if author is None:
            ports = self.evidence.node_ports or ports
        gap = ports.gap(self.families, self.addresses)
        if gap and ports.addresses:  # Case i.
            return decision._replace(unknown=_with_advice(gap))
        if gap:  # Case j. A lost rule is more likely than a limit, and a comparison must show it.
            return decision._replace(known=Known([], Origin.DEFAULT), unknown=_with_advice(gap))
        if former := ports.describe_former(self.addresses):  # Case k.
            return decision._replace(warning=_with_advice(former))
        closed = [family for family in ports.limited
                  if not ports.cidrs[family] and family in map(family_of, self.cluster.primary)]
        if closed:  # Case l.
            return decision._replace(warning=_with_advice(f"node ports stay closed in {closed[0]}"))
        return decision  # Case m.

    def _warning_about_conflict(self, name: str, kept: Known, source: Origin) -> str:
        if name not in self.cluster.options or kept.origin is Origin.RUNNING:
            return ""
        return conflict(name, kept.value, source, self.cluster.options[name], Origin.PROXY_CONFIG)

    def _warning_about_reset(self, name: str, author: PastRun | None) -> str:
        ports = self.evidence.node_ports
        if name != NODE_PORTS or author is None or not author.given.get(name) or not (ports and ports.limited):
            return ""
        return (f"{name}: an earlier task has set {', '.join(author.given[name])}, and this one does not. Node ports "
                "return to the addresses that kube-proxy has by default")


def _with_advice(doubt: str) -> str:
    return f"{NODE_PORTS}: {doubt}. {_ADVICE}"


def _gives(name: str, value: Any, shown: Any, pod_cidrs: Sequence[Any]) -> bool:
    """Return whether a value gives rules that show ``shown``. They have the CIDRs only of families with Services."""
    if name != DETECT_LOCAL or not value or not shown:
        return bool(value == shown)
    if not shown["cidrs"]:
        return (value["mode"], value["interface"]) == (shown["mode"], shown["interface"])
    cidrs = value["cidrs"] or ()
    if value["mode"] == NODE_CIDR["mode"] and not cidrs:
        cidrs = pod_cidrs or shown["cidrs"]
    try:
        return {parse_network(cidr).text for cidr in shown["cidrs"]} <= {
            parse_network(cidr).text for cidr in cidrs if cidr}
    except (ValueError, TypeError, AttributeError):
        return False
