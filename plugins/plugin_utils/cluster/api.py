# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads all objects of a cluster from its API server.

The module ``kubernetes.core.k8s_info`` is not used for this: it requests all objects of a kind in one response, and
returns an empty list for some errors. This module reads page by page, and every error ends the read.
"""

from __future__ import annotations

import json
import ssl
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple
from urllib.parse import unquote, urlsplit

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import has_calico
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.kubeconfig import (
    connection_options,
    hide_credentials,
)

#: How often to read a list whose pages expire before the last one is read.
_ATTEMPTS = 3
#: What to do if the server does not know the user.
_CHECK_CREDENTIALS = ("Check the credentials in kubeconfig or the options: the token or client certificate is missing, "
                      "has expired, or is for another cluster")


class Kind(NamedTuple):
    """How to read the objects of one kind."""

    #: API paths of the kind. The first one that the server knows is read.
    paths: tuple[str, ...]
    #: Whether it is an error if the server knows none of the paths.
    required: bool = False
    #: What is unknown if the user has no permission to read the kind. Empty if that is an error.
    unknown_if_forbidden: str = ""
    #: Selects objects on the server.
    field_selector: str = ""


def _calico_paths(resource: str) -> tuple[str, ...]:
    return f"/apis/crd.projectcalico.org/v1/{resource}", f"/apis/projectcalico.org/v3/{resource}"


KINDS = {
    "Service": Kind(("/api/v1/services",), True),
    "EndpointSlice": Kind(("/apis/discovery.k8s.io/v1/endpointslices",), True),
    "Node": Kind(("/api/v1/nodes",), True),
    "IPPool": Kind(_calico_paths("ippools"), unknown_if_forbidden="whether the cluster has Calico"),
    "BGPConfiguration": Kind(_calico_paths("bgpconfigurations"), unknown_if_forbidden="whether the cluster has Calico"),
    "FelixConfiguration": Kind(_calico_paths("felixconfigurations"), unknown_if_forbidden="the options of Calico"),
    "ClusterInformation": Kind(_calico_paths("clusterinformations"), unknown_if_forbidden="the version of Calico"),
    "ServiceCIDR": Kind(("/apis/networking.k8s.io/v1/servicecidrs", "/apis/networking.k8s.io/v1beta1/servicecidrs"),
                        unknown_if_forbidden="the service CIDRs, which are checked for overlaps"),
    "Pod": Kind(("/api/v1/pods",), True),
    "ConfigMap": Kind(("/api/v1/namespaces/kube-system/configmaps",), True,
                      unknown_if_forbidden="the configuration of kube-proxy",
                      field_selector="metadata.name=kube-proxy"),
    "WorkloadEndpoint": Kind(("/apis/projectcalico.org/v3/workloadendpoints",)),
}

#: Takes a path and query parameters, and yields the body of the response. Raises :class:`HttpError`.
Get = Callable[[str, dict[str, Any]], Iterator[bytes]]


class Listing(NamedTuple):
    """All objects of one kind."""

    items: list[Any]
    #: The path that serves the kind, empty if none does, and the resourceVersion of the list.
    path: str = ""
    version: str = ""


class HttpError(Exception):
    """The server responded with an error."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"{status} {message}")
        self.status = status


class Forbidden(Exception):
    """The user has no permission to list a kind."""


class ListExpired(Exception):
    """The server no longer has the rest of a list (410)."""


def read_api(kinds: Sequence[str], page_size: int, timeout: int, warnings: list[str],
             listings: dict[str, Listing] | None = None, needs_pods: Callable[[list[Any]], bool] | None = None,
             **connection: Any) -> tuple[str, list[Any]]:
    """Return the URL of the API server and all objects of these kinds.

    ``connection`` has the options of kubernetes.core for the connection. A missing permission is an error for some
    kinds; for the others, a warning is added. ``listings`` receives each list. ``needs_pods`` tells from the other
    objects whether to read the Pods, too. Raises ``ClusterFileError``.
    """
    items: list[Any] = []
    forbidden: dict[str, str] = {}
    with connected(connection, timeout) as (server, get):
        for kind in dict.fromkeys([*kinds, "Pod"]):
            if kind not in kinds and not (needs_pods and needs_pods(items)):
                continue
            try:
                listing = list_kind(server, get, kind, page_size)
                items += listing.items
                if listings is not None and listing.path:
                    listings[kind] = listing
            except Forbidden as error:
                forbidden[kind] = str(error)
    for kind, message in forbidden.items():
        unknown = KINDS[kind].unknown_if_forbidden
        resource = KINDS[kind].paths[0].rpartition("/")[2]
        fix = f"Allow the verb list for the resource {resource}"
        if kind not in kinds:
            warnings.append(f"{message}. Floating IPs are enabled, but unknown without the Pods. {fix}")
            continue
        # Without its pools, service CIDRs or options, Calico's rules would be removed.
        if not unknown or (kind in ("IPPool", "BGPConfiguration", "FelixConfiguration") and has_calico(items)):
            hint = f". If the cluster does not need {kind} objects, remove the kind from the option kinds"
            raise ClusterFileError(f"{message}. {fix}{hint if len(kinds) > 1 else ''}")
        warnings.append(f"{message}. So {unknown} is unknown. {fix}, or remove {kind} from the option kinds")
    return server, items


@contextmanager
def connected(connection: Mapping[str, Any], timeout: int) -> Iterator[tuple[str, Get]]:
    """Yield the URL of the server and a function for requests. Raises ``ClusterFileError``.

    Afterwards, delete the temporary files of the Kubernetes client, which can contain keys from a kubeconfig.
    The client itself deletes them only when the process ends, and not in Ansible's worker processes.
    """
    options = connection_options(connection)
    before = tempfile.tempdir
    with tempfile.TemporaryDirectory(prefix="nodenet-") as folder:
        tempfile.tempdir = folder
        try:
            yield _connect(options, timeout)
        except ClusterFileError as error:
            raise ClusterFileError(hide_credentials(str(error), options)) from None
        finally:
            tempfile.tempdir = before


def list_kind(server: str, get: Get, kind: str, page_size: int) -> Listing:
    """Return all objects of a kind. Raises :class:`Forbidden` if it is forbidden to read them."""
    forbidden = ""
    for path in KINDS[kind].paths:
        for _attempt in range(_ATTEMPTS):
            try:
                pages = list(_pages(server, get, kind, path, page_size))
                return pages[0]._replace(items=[item for page in pages for item in page.items])
            except ListExpired:
                continue
            except HttpError as error:
                if error.status == 401 or "system:anonymous" in str(error):
                    raise ClusterFileError(f"api: {server}: {path}: {error}. {_CHECK_CREDENTIALS}") from None
                if error.status == 403:
                    forbidden = forbidden or f"api: {server}: {path}: {error}"
                elif error.status != 404:
                    raise ClusterFileError(f"api: {server}: {path}: {error}") from None
                break
        else:
            raise ClusterFileError(f"api: {server}: {path}: the list expired {_ATTEMPTS} times before it was complete "
                                   "(410). Increase page_size")
    if forbidden:
        raise Forbidden(forbidden)
    if KINDS[kind].required:
        raise ClusterFileError(f"api: {server} does not serve {kind} at {' or '.join(KINDS[kind].paths)} (404)")
    return Listing([])


def _pages(server: str, get: Get, kind: str, path: str, page_size: int) -> Iterator[Listing]:
    token = ""
    while True:
        query: dict[str, Any] = {"limit": page_size}
        if KINDS[kind].field_selector:
            query["field_selector"] = KINDS[kind].field_selector
        if token:
            query["_continue"] = token
        try:
            response = _parse(server, path, b"".join(get(path, query)))
        except HttpError as error:
            if token and error.status == 410:
                raise ListExpired from None
            if token and error.status == 404:  # The server knows the kind: it has returned the first page.
                raise ClusterFileError(f"api: {server}: {path}: {error} in the middle of the list") from None
            raise
        if response.get("kind") != kind + "List":
            raise ClusterFileError(f"api: {server}: {path}: the response is a {short_repr(response.get('kind'))}, not "
                                   f"a {kind}List")
        items = response.get("items") or []
        if not isinstance(items, list):
            raise ClusterFileError(f"api: {server}: {path}: items is not a list")
        meta = response.get("metadata") or {}
        yield Listing([_complete(item, response, kind) for item in items], path, meta.get("resourceVersion", ""))
        before, token = token, meta.get("continue") or ""
        if not token:
            return
        if token == before:
            raise ClusterFileError(f"api: {server}: {path}: the server returned the same page twice")


def _parse(server: str, path: str, body: bytes) -> dict[str, Any]:
    try:
        response = json.loads(body)
    except ValueError as error:
        raise ClusterFileError(f"api: {server}: {path}: the response is not valid JSON: {error}") from None
    if not isinstance(response, dict):
        raise ClusterFileError(f"api: {server}: {path}: the response is not a JSON object")
    return response


def _complete(item: Any, response: Mapping[str, Any], kind: str) -> Any:
    """Add kind and API version, which a list has only once, and remove the large field ``managedFields``."""
    if not isinstance(item, dict):
        return item
    if isinstance(item.get("metadata"), dict):
        item["metadata"].pop("managedFields", None)
    return {"apiVersion": response.get("apiVersion"), "kind": kind, **item}


def _connect(connection: Mapping[str, Any], timeout: int) -> tuple[str, Get]:
    """Return the URL of the server and a function for requests, from the client of kubernetes.core."""
    try:
        import urllib3
        from ansible_collections.kubernetes.core.plugins.module_utils.k8s.client import get_api_client
        from kubernetes.client import Configuration
        from kubernetes.client.rest import RESTClientObject
        from kubernetes.dynamic.exceptions import DynamicApiError
    except ImportError as error:
        raise ClusterFileError("api: the controller needs the collection kubernetes.core and the Python package "
                               f"kubernetes: {error}") from None
    # The client keeps the credentials of an earlier kubeconfig, such as that of the inventory, as its defaults.
    Configuration.set_default(None)
    try:
        found = get_api_client(**{**connection, **_proxy_login(connection.get("proxy") or "")})
    except DynamicApiError as error:
        refusal = _http_error(error)
        hint = f". {_CHECK_CREDENTIALS}" if refusal.status in (401, 403) else ""
        raise ClusterFileError(f"api: the server refused the connection: {refusal}{hint}") from None
    except Exception as error:  # Configuration, TLS and network errors have no common class.
        raise ClusterFileError(f"api: {_connection_error(error)}") from None
    client = found.client
    # kubernetes.core returns the client of an earlier read again. Its files with certificates no longer exist, and its
    # connections can belong to another process.
    client.client.rest_client = RESTClientObject(found.configuration)
    server = _without_credentials(str(client.configuration.host))

    def get(path: str, query: dict[str, Any]) -> Iterator[bytes]:
        try:
            response = client.request("get", path, serialize=False,
                                      _request_timeout=timeout + query.get("timeout_seconds", 0), **query)
            if query.get("watch"):
                # An empty part tells that the watch has begun.
                yield b""
                yield from response.stream(amt=None, decode_content=True)
            else:
                yield bytes(response.data)
        except DynamicApiError as error:
            raise _http_error(error) from None
        except (urllib3.exceptions.HTTPError, OSError) as error:
            raise ClusterFileError(f"api: {server}: {path}: the response is incomplete: {error}") from None

    return server, get


def _proxy_login(url: str) -> dict[str, Any]:
    """Return the option for the credentials in the URL of a proxy, which the client ignores there."""
    login = urlsplit(url).netloc.rpartition("@")[0]
    return {"proxy_headers": {"proxy_basic_auth": unquote(login)}} if login else {}


def _connection_error(error: Exception) -> str:
    """Describe why there is no connection, and what to check."""
    # urllib3 wraps an error of the module ssl twice.
    for cause in getattr(getattr(error, "reason", None), "args", ()):
        if isinstance(cause, ssl.SSLCertVerificationError):
            return (f"the certificate of the server is not trusted: {cause.verify_message}. Check ca_cert or the "
                    "certificate authority in kubeconfig, and whether the server's certificate has expired")
    return f"cannot connect to the server: {error}. Check host, kubeconfig and context, and the network"


def _without_credentials(url: str) -> str:
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{parts.path}"


def _http_error(error: Any) -> HttpError:
    """Convert an exception of the client, whose text has all headers, to status and message."""
    try:
        message = str(json.loads(error.body)["message"])
    except (ValueError, KeyError, TypeError):
        message = str(error.reason)
    return HttpError(int(error.status), message[:300])
