# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Where the API serves each kind of object, and how a list is read page by page: for nodes and for the controller.

Only the transport differs, also for ``watch.py``: nodes have the standard library, and the controller has urllib3.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple, Protocol

from ..messages import short_repr
from .api_error import ApiError
from .calico_locks import CALICO_V1, CALICO_V3
from .lenient import mapping_in

#: A list with more objects, or a page with more bytes, comes from a server that never stops. Kubernetes supports
#: 150,000 pods. An empty page counts as an object.
_MAX_OBJECTS, _MAX_PAGE_BYTES = 1_000_000, 1 << 31


class Transport(Protocol):
    """Sends requests to the API, one at a time."""

    def get(self, path: str, query: Mapping[str, str], timeout: float) -> Iterator[bytes]:
        """Yield the body of the response as it arrives. Raises :class:`ApiError`.

        The caller reads it to its end, or calls :meth:`close`. ``timeout``: seconds for which the server may be silent.
        """

    def close(self) -> None:
        """Close the connection. The next request opens a new one."""

    def use_next_server(self) -> None:
        """Close the connection after a failure, and send the next request to another server if there is one."""


class Resource(NamedTuple):
    """Objects of one kind."""

    kind: str
    #: API paths of the kind. The first one that the server knows and allows is used.
    paths: tuple[str, ...]
    label_selector: str = ""
    field_selector: str = ""

    @property
    def selectors(self) -> dict[str, str]:
        """The query parameters with the selectors."""
        return {name: value for name, value in (("labelSelector", self.label_selector),
                                                ("fieldSelector", self.field_selector)) if value}

    @property
    def has_calico_groups(self) -> bool:
        """Whether the paths are those of Calico's old and new API group. ``calico_groups.py`` chooses between them."""
        return len(self.paths) == 2 and self.paths[0].startswith(f"/apis/{CALICO_V1}/")

    def in_namespace(self, namespace: str) -> Resource:
        """Return the objects of one namespace. An empty name stands for all."""
        if not namespace:
            return self
        return self._replace(paths=tuple(f"/namespaces/{namespace}/".join(path.rsplit("/", 1)) for path in self.paths))


def calico_resource(kind: str, plural: str = "") -> Resource:
    """Return a kind that both API groups of Calico can have."""
    return Resource(kind, tuple(f"/apis/{group}/{plural or kind.lower() + 's'}" for group in (CALICO_V1, CALICO_V3)))


#: All that the collection reads, by kind.
RESOURCES = {resource.kind: resource for resource in (
    Resource("Service", ("/api/v1/services",)),
    Resource("EndpointSlice", ("/apis/discovery.k8s.io/v1/endpointslices",)),
    Resource("Node", ("/api/v1/nodes",)),
    *map(calico_resource, ("IPPool", "BGPConfiguration", "FelixConfiguration", "ClusterInformation")),
    Resource("ServiceCIDR", ("/apis/networking.k8s.io/v1/servicecidrs",
                             "/apis/networking.k8s.io/v1beta1/servicecidrs")),
    Resource("Pod", ("/api/v1/pods",)),
    Resource("ConfigMap", ("/api/v1/namespaces/kube-system/configmaps",), field_selector="metadata.name=kube-proxy"),
    Resource("WorkloadEndpoint", ("/apis/projectcalico.org/v3/workloadendpoints",)),
)}


class Listing(NamedTuple):
    """All objects of a resource, or one page of them."""

    items: list[Any]
    #: The path that serves the kind, empty if none does, and the resourceVersion of the list.
    path: str = ""
    version: str = ""


class ListExpired(ValueError):
    """The server no longer has the rest of a list (410)."""


def from_first_path(resource: Resource, read: Callable[[str], Listing]) -> Listing:
    """Return what ``read`` returns for the first path that the server knows and allows. Raises :class:`ApiError`."""
    refusals = []
    for path in resource.paths:
        try:
            return read(path)
        except ApiError as error:
            if error.status not in (403, 404):
                raise
            refusals.append(error.with_traceback(None))
    # A missing permission tells more than a missing path.
    raise min(refusals, key=lambda error: error.status)


class Pager(NamedTuple):
    """Reads lists. They name no version, so they have every change before the request, even if a cache lags.

    The methods raise :class:`ApiError`, and ``ValueError`` for an invalid or expired list.
    """

    transport: Transport
    page_size: int
    #: Seconds for which the server may be silent.
    timeout: float

    def read(self, resource: Resource, path: str, reduce: Callable[[dict[str, Any]], Any]) -> Listing:
        """Return what ``reduce`` keeps of each object at a path of the resource."""
        items: list[Any] = []
        for page in self.pages(resource, path):
            items += map(reduce, page.items)
        return page._replace(items=items)

    def pages(self, resource: Resource, path: str) -> Iterator[Listing]:
        """Yield at least one page. All have the version of the first one."""
        query, version = {**resource.selectors, "limit": str(self.page_size)}, ""
        tokens: set[str] = set()
        count = 0
        while True:
            page = self._page(resource.kind, path, query)
            version = version or metadata_of(page).get("resourceVersion") or ""
            # A list has kind and API version only once.
            yield Listing([{"apiVersion": page.get("apiVersion"), "kind": resource.kind, **item}
                           for item in page["items"] or ()], path, version)
            token = metadata_of(page).get("continue")
            if not token:
                return
            if str(token) in tokens:
                raise ValueError(f"{path}: the server returned the same page twice")
            tokens.add(str(token))
            count += len(page["items"] or ()) or 1
            if count > _MAX_OBJECTS:
                raise ValueError(f"{path}: the list has not ended after {_MAX_OBJECTS} objects")
            query = {**query, "continue": token}

    def _page(self, kind: str, path: str, query: Mapping[str, str]) -> dict[str, Any]:
        body = bytearray()
        try:
            for part in self.transport.get(path, query, self.timeout):
                body += part
                if len(body) > _MAX_PAGE_BYTES:
                    self.transport.close()
                    raise ValueError(f"it has not ended after {_MAX_PAGE_BYTES} bytes")
            page = json.loads(body)
        except ApiError as error:
            if "continue" in query and error.status == 410:
                raise ListExpired(str(error)) from None
            if "continue" in query and error.status == 404:  # The server knows the kind: it has sent the first page.
                raise ValueError(f"{error} in the middle of the list") from None
            raise
        except ValueError as error:
            raise ValueError(f"{path}: the response is not valid JSON: {error}") from None
        if not isinstance(page, dict):
            raise ValueError(f"{path}: the response is not a JSON object")
        if page.get("kind") != f"{kind}List":
            raise ValueError(f"{path}: the response is a {short_repr(page.get('kind'))}, not a {kind}List")
        # Go writes an empty list as null.
        items = page.get("items", "missing") or []
        if not isinstance(items, list) or not all(isinstance(item, dict) for item in items):
            raise ValueError(f"{path}: items is not a list of objects: {short_repr(items)}")
        return page


def metadata_of(item: Mapping[str, Any]) -> dict[str, Any]:
    """Return the metadata of an object or of a list; empty if it is invalid."""
    return mapping_in(item, "metadata")
