# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds UDP flows that a change of rules makes stale.

The kernel keeps a UDP flow in its connection tracking table as long as packets arrive, even if the rules that created
the flow have changed. Such packets still go to a pod that no longer exists, or bypass the service.

The current and the desired rules both say which endpoints each frontend has, so no record of earlier runs is needed.
Flows are stale if they go to anything but the desired endpoints of their frontend. As with kube-proxy 1.30 and newer,
flows to a terminating endpoint that still serves stay until the endpoint is gone. Differences from kube-proxy:

- kube-proxy 1.36 keeps the flows of a service without endpoints until it has endpoints again.
- Any change of rules also finds the stale flows that earlier changes left.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ..netfilter.kernel.conntrack import Endpoint, FlowSelector
from ..netfilter.rules.addresses import family_of

#: Stands for all addresses of the node, in the key of a node port.
NODE = ""


class Frontend(NamedTuple):
    """Where the UDP flows of an address and port may go."""

    endpoints: frozenset[Endpoint]
    #: ``namespace/name:port``
    service: str


_NO_FRONTEND = Frontend(frozenset(), "")

#: The UDP frontends by address and port.
Frontends = Mapping[Endpoint, Frontend]


def select_stale_flows(before: Frontends, after: Frontends, family: str, local_addresses: Sequence[str],
                       terminating: Mapping[str, frozenset[Endpoint]]) -> list[FlowSelector]:
    """Return selectors for the flows of one family that are stale once the desired rules are in place.

    Arguments:
        before, after: the frontends in the current and in the desired rules
        local_addresses: the addresses of the node, on which node ports answer
        terminating: endpoints that terminate and still serve, by service port as in comments
    """
    node = frozenset(address for address in local_addresses if family_of(address) == family)
    selectors = []
    for address, port in sorted(before.keys() | after.keys()):
        old, new = before.get((address, port)), after.get((address, port))
        keep = new.endpoints if new else frozenset()
        still_serving = terminating.get(new.service, frozenset()) - keep if new else frozenset()
        if keep or old:
            selectors.append(FlowSelector(family, frozenset({address}) if address != NODE else node, port,
                                          keep | still_serving, (new or old or _NO_FRONTEND).service,
                                          _reason(old, new, still_serving), still_serving))
    return selectors


def _reason(old: Frontend | None, new: Frontend | None, still_serving: frozenset[Endpoint]) -> str:
    if new is None:
        return "the service no longer has this address and port"
    if not new.endpoints:
        return "the service has no endpoints"
    if old is None or not old.endpoints:
        return "the service has its first endpoints"
    removed = old.endpoints - new.endpoints - still_serving
    if removed:
        return f"endpoints removed: {_texts(removed)}"
    if still_serving:
        return f"endpoints keep their flows until they have terminated: {_texts(still_serving)}"
    return "no endpoint changes now, but flows to endpoints that were removed earlier can remain"


def _texts(endpoints: frozenset[Endpoint]) -> str:
    return ", ".join(sorted(f"{ip} port {port}" for ip, port in endpoints))
