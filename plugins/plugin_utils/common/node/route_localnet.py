# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a node needs the sysctl ``net.ipv4.conf.all.route_localnet``."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils.kube_proxy.detect.sources import layout_of
from ....module_utils.kube_proxy.options import PRIMARY, ProxyOptions
from ....module_utils.kube_proxy.versions import PROXY_VERSIONS
from ....module_utils.netfilter.model import IPV4, IPV6


def needs_route_localnet(layout: str, nodeport_addresses: Sequence[str], localhost_nodeports: bool) -> bool:
    """Return whether kube-proxy enables the sysctl for these options. Raises ``ValueError`` for an invalid one."""
    layout = layout_of(layout)
    if layout == "auto":
        layout = list(PROXY_VERSIONS)[-1]
    if list(nodeport_addresses) == [PRIMARY]:
        return False
    version = PROXY_VERSIONS[layout]
    always = not version.localhost_nodeports_option
    options = ProxyOptions(version, nodeport_addresses=list(nodeport_addresses),
                           localhost_nodeports=localhost_nodeports or always)
    # Without the option, kube-proxy also enables the sysctl if all IPv6 addresses accept connections to node ports.
    return options.serves_localhost(IPV4) or (always and not options.nodeport_networks(IPV6))
