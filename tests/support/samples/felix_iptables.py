# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The states of Felix's managers as the iptables dataplane renders them."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips import chains as floating_ip_chains
from ansible_collections.metal.nodenet.plugins.module_utils.felix.host_ips import chains as host_ip_chains
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import IptablesSyntax
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.state import render_state
from ansible_collections.metal.nodenet.plugins.module_utils.felix.masquerade import chains as masquerade_chains
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import CalicoOptions
from ansible_collections.metal.nodenet.plugins.module_utils.felix.rule_ids import rule_ids
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops import chains as service_loop_chains
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4


class Rendered:
    """One manager."""

    def __init__(self, chains):
        self._chains = chains

    def desired_state(self, objects, options, family, *more):
        """Return the desired state and the warnings."""
        rules, warnings = self._chains.desired_rules(objects, options, family, *more)
        return render_state(rules, options), warnings

    def absent_state(self, family, options=None):
        """Return the absent state."""
        return render_state(self._chains.absent_rules(family), options)


masquerade, floating_ips, service_loops, host_ips = map(
    Rendered, (masquerade_chains, floating_ip_chains, service_loop_chains, host_ip_chains))


def syntax(options=None, family=IPV4):
    """Return the renderer of single rules."""
    return IptablesSyntax("", family, options or CalicoOptions())


def felix_ids(chain, texts):
    """Return the ids of a chain's rules, given as Felix writes them."""
    return rule_ids(chain, [syntax().hashed_text(chain, text) for text in texts])
