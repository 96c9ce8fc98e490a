# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether kube-proxy or the collection has created the sets that crash older versions of nft."""

from __future__ import annotations

from ...netfilter.kernel import nf_tables as nf
from ...netfilter.kernel.netlink import name_attribute, table_objects
from ...netfilter.kernel.nft_messages import number_of
from ...netfilter.kernel.set_forms import is_portable
from ...node_state.state import NodeState
from ...reconcile.owner import SERVICE_MODULE, owner_of, processes_of
from ...reconcile.set_repair import SetOrigin
from ..detect.running import last_sync
from . import names

_MAPS = (names.NO_ENDPOINT_SERVICES, names.NO_ENDPOINT_NODEPORTS, names.FIREWALL_IPS, names.SERVICE_IPS,
         names.SERVICE_NODEPORTS)


def set_origin(node: NodeState, takeover: bool, family: str) -> SetOrigin:
    """Return the origin of the unportable sets in a family's table. Raises ``NetfilterError``."""
    find_proxy = processes_of(SERVICE_MODULE, node)
    if owner_of(find_proxy, takeover).is_program and last_sync(node):
        return SetOrigin("kube-proxy", find_proxy, is_ours=False)
    maps = [fields for name in _MAPS for fields in table_objects(
        family, names.TABLE, nf.GET_SET, name_attribute(nf.SET_NAME, name), is_single=True)]
    # The kernel numbers everything in a table. kube-proxy creates chains and rules between these maps, and we do not.
    handles = [number_of(fields, nf.SET_HANDLE) for fields in maps]
    is_our_table = not handles or max(handles) - min(handles) < len(_MAPS)
    # If these maps are portable, the nft that has created the table has not written the other sets.
    return SetOrigin("kube-proxy", find_proxy, is_our_table or all(map(is_portable, maps)))
