# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads all objects of a cluster from its API server.

The module ``kubernetes.core.k8s_info`` is not used for this: it requests all objects of a kind in one response, and
returns an empty list for some errors. This module reads page by page, and every error ends the read.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing, suppress
from typing import Any, NamedTuple

from ....module_utils.cluster.api_error import ApiError
from ....module_utils.cluster.calico_groups import CalicoGroups, GroupUnavailable
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.listing import RESOURCES, ListExpired, Listing, Pager, Resource, metadata_of
from ....module_utils.cluster.reduce import has_calico
from .time_limit import TimeLimit
from .transport import connected

#: How often to read a list whose pages expire before the last one is read.
_ATTEMPTS = 3
#: What to do if the server does not know the user.
_CHECK_CREDENTIALS = ("Check the credentials in kubeconfig or the options: the token or client certificate is missing, "
                      "has expired, or is for another cluster")
#: It is an error if the server does not serve these kinds.
_REQUIRED = ("Service", "EndpointSlice", "Node", "Pod", "ConfigMap")
#: What is unknown if the user has no permission to read a kind. For other kinds, that is an error.
_UNKNOWN_IF_FORBIDDEN = {
    "IPPool": "whether the cluster has Calico",
    "BGPConfiguration": "whether the cluster has Calico",
    "FelixConfiguration": "the options of Calico",
    "ClusterInformation": "the version of Calico",
    "ServiceCIDR": "the service CIDRs, which are checked for overlaps",
    "ConfigMap": "the configuration of kube-proxy",
}


class ListExtras(NamedTuple):
    """How a preview or an export reads the cluster differently."""

    #: The words before ``unknown without the Pods``.
    subject: str = "Floating IPs are enabled, but"
    #: The namespace of the Pods; empty for all.
    namespace: str = ""
    #: The kinds that keep their ``managedFields``.
    with_managers: Collection[str] = ()
    #: More to list. Without the permission, these kinds get a warning.
    further: Mapping[str, Resource] = {}

    def reducer_of(self, kind: str) -> Callable[[dict[str, Any]], Any]:
        """Return the function that selects what is kept of an object."""
        return dict if kind in self.with_managers else _without_managed_fields

    def resource_of(self, kind: str) -> Resource:
        """Return what to list for a kind."""
        if kind == "Pod" and self.namespace:
            return RESOURCES[kind]._replace(field_selector=f"metadata.namespace={self.namespace}")
        return self.further.get(kind) or RESOURCES[kind]


_USUAL = ListExtras()


class Forbidden(Exception):
    """The user has no permission to list a kind."""


class NotServed(ClusterFileError):
    """The server does not know a kind that every cluster has."""


class CalicoUnavailable(ClusterFileError):
    """An APIService for Calico exists, but nothing answers there, and Calico's other API group is missing."""


def read_api(kinds: Sequence[str], page_size: int, timeout: int, warnings: list[str],
             listings: dict[str, Listing] | None = None, needs_pods: Callable[[list[Any]], bool] | None = None,
             total_timeout: int | None = None, limit: TimeLimit | None = None, extras: ListExtras = _USUAL,
             unserved: set[str] | None = None, **connection: Any) -> tuple[str, list[Any]]:
    """Return the URL of the API server and all objects of these kinds.

    ``connection`` has the options of kubernetes.core for the connection. A missing permission is an error for some
    kinds; for the others, a warning is added. ``listings`` receives each list. ``needs_pods`` tells from the other
    objects whether to read the Pods, too. ``limit``: if the caller reads more, and so has made it from the two
    timeouts. ``unserved`` receives the kinds that the server does not know. Raises ``ClusterFileError``.
    """
    items: list[Any] = []
    forbidden: dict[str, str] = {}
    unavailable = ""
    limit = limit or TimeLimit({"page_size": page_size, "timeout": timeout, "total_timeout": total_timeout})
    with connected(connection, limit) as new_transport, closing(new_transport()) as transport:
        server, pager = transport.server, Pager(transport, page_size, timeout)
        groups = CalicoGroups(pager)
        for kind in dict.fromkeys([*kinds, *extras.further, "Pod"]):
            if kind not in (*kinds, *extras.further) and not (needs_pods and needs_pods(items)):
                continue
            try:
                listing = list_resource(server, pager, extras.resource_of(kind), extras.reducer_of(kind), groups)
                items += listing.items
                if listings is not None and listing.path:
                    listings[kind] = listing
                elif unserved is not None:
                    unserved.add(kind)
            except Forbidden as error:
                forbidden[kind] = str(error)
            except CalicoUnavailable as error:
                unavailable = str(error)
    warnings += filter(None, (unavailable, groups.doubt))
    warnings += _of_forbidden(forbidden, kinds, items, extras)
    return server, items


def _of_forbidden(forbidden: Mapping[str, str], kinds: Sequence[str], items: list[Any],
                  extras: ListExtras) -> list[str]:
    """Return the warnings for the kinds that the user may not list. Raises ``ClusterFileError`` if rules need one."""
    warnings = []
    if further := dict.fromkeys(resource.paths[0].rpartition("/")[2] for kind, resource in extras.further.items()
                                if kind in forbidden):
        warnings.append(f"not read without the verb list for these resources of the API: {', '.join(further)}")
    for kind, message in forbidden.items():
        if kind in extras.further:
            continue
        unknown = _UNKNOWN_IF_FORBIDDEN.get(kind)
        resource = RESOURCES[kind].paths[0].rpartition("/")[2]
        fix = f"Allow the verb list for the resource {resource}"
        if kind not in kinds:
            warnings.append(f"{message}. {extras.subject} unknown without the Pods. {fix}")
            continue
        # Without its pools, service CIDRs or options, Calico's rules would be removed.
        if not unknown or (kind in ("IPPool", "BGPConfiguration", "FelixConfiguration") and has_calico(items)):
            hint = f". If the cluster does not need {kind} objects, remove the kind from the option kinds"
            raise ClusterFileError(f"{message}. {fix}{hint if len(kinds) > 1 else ''}")
        warnings.append(f"{message}. So {unknown} is unknown. {fix}, or remove {kind} from the option kinds")
    return warnings


def list_resource(server: str, pager: Pager, resource: Resource,
                  reduce: Callable[[dict[str, Any]], Any] | None = None, groups: CalicoGroups | None = None) -> Listing:
    """Return all objects of a resource. Raises ``ClusterFileError``, and :class:`Forbidden` without the permission.

    All lists with the same ``groups`` use the same API group of Calico.
    """
    def read(path: str) -> Listing:
        for _attempt in range(_ATTEMPTS):
            with suppress(ListExpired):
                return pager.read(resource, path, reduce or _without_managed_fields)
        raise ValueError(f"{path}: the list expired {_ATTEMPTS} times before it was complete (410). Increase page_size")

    try:
        return (groups or CalicoGroups(pager)).read(resource, read)
    except GroupUnavailable as error:
        raise CalicoUnavailable(f"api: {server}: {error}. So Calico's objects are unknown. If the cluster has no "
                                "Calico, delete the left-over APIService v3.projectcalico.org") from None
    except ValueError as error:
        raise ClusterFileError(f"api: {server}: {error}") from None
    except ApiError as error:
        if error.status == 401 or "system:anonymous" in str(error):
            raise ClusterFileError(f"api: {server} refused the connection: {error}. {_CHECK_CREDENTIALS}") from None
        if error.status == 403:
            raise Forbidden(f"api: {server}: {error}") from None
        if error.status != 404:
            raise ClusterFileError(f"api: {server}: {error}") from None
    if resource.kind in _REQUIRED:
        raise NotServed(f"api: {server} does not serve {resource.kind} at {' or '.join(resource.paths)} (404)")
    return Listing([])


def _without_managed_fields(item: dict[str, Any]) -> dict[str, Any]:
    """Remove a large field that nothing reads."""
    metadata_of(item).pop("managedFields", None)
    return item
