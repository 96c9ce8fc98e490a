# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The API server of a cluster: lists, watches and faults. Tests run it inside of a test node, or in their own network.

It is also a program for other places, which needs only Python's standard library:

    cluster_api.py FOLDER    FOLDER has the files of create_certificates

The program listens on all addresses. Each line of its standard input is a JSON list with all objects.
"""

from __future__ import annotations

import base64
import json
import math
import random
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol
from urllib.parse import parse_qs, urlsplit

if TYPE_CHECKING:
    from support.harness.node import Node

TOKEN = "secret-token-of-the-test"
HOST, PORT = "127.0.0.1", 6443

#: API version and kind of the objects by path.
PATHS = {
    "/api/v1/services": ("v1", "Service"),
    "/api/v1/nodes": ("v1", "Node"),
    "/api/v1/pods": ("v1", "Pod"),
    "/apis/discovery.k8s.io/v1/endpointslices": ("discovery.k8s.io/v1", "EndpointSlice"),
    "/apis/networking.k8s.io/v1/servicecidrs": ("networking.k8s.io/v1", "ServiceCIDR"),
    # Felix before 3.23 reads this version.
    "/apis/discovery.k8s.io/v1beta1/endpointslices": ("discovery.k8s.io/v1beta1", "EndpointSlice"),
    # Further kinds that Felix reads.
    "/api/v1/namespaces": ("v1", "Namespace"),
    "/api/v1/serviceaccounts": ("v1", "ServiceAccount"),
    "/apis/networking.k8s.io/v1/networkpolicies": ("networking.k8s.io/v1", "NetworkPolicy"),
    **{f"/apis/crd.projectcalico.org/v1/{kind.lower()}s".replace("ys", "ies"): ("crd.projectcalico.org/v1", kind)
       for kind in ("BGPConfiguration", "BGPPeer", "ClusterInformation", "FelixConfiguration", "GlobalNetworkPolicy",
                    "GlobalNetworkSet", "HostEndpoint", "IPAMBlock", "IPPool", "NetworkPolicy", "NetworkSet",
                    "StagedGlobalNetworkPolicy", "StagedKubernetesNetworkPolicy", "StagedNetworkPolicy", "Tier")},
}

Object = dict[str, Any]
Key = tuple[str, str, str]
#: API version, kind and objects by path.
Lists = Mapping[str, tuple[str, str, list[Object]]]


class Cluster(Protocol):
    """The objects of a cluster by kind, namespace and name, on this server or on a real one."""

    @property
    def objects(self) -> Mapping[Key, Object]:
        """Return all objects."""

    def put(self, *objects: Object) -> None:
        """Create or change objects."""

    def delete(self, kind: str, namespace: str, name: str) -> None:
        """Delete an object."""


class ClusterApi:
    """The objects of a cluster. Changes are sent to all clients that watch them."""

    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.paths = dict(PATHS)
        self.objects: dict[Key, Object] = {}
        #: Version, type and object of each change.
        self.events: list[tuple[int, str, Object]] = []
        self.version = 1
        #: Older versions have expired.
        self.oldest = 0
        #: False: the server is too old for lists as events. ``old_etcd``: its etcd is, which it says with an event.
        self.streams_lists, self.old_etcd = True, False
        #: Watches get no change after this version, as from a cache that lags. An old etcd causes no bookmarks.
        self.cached_version, self.sends_bookmarks = math.inf, True
        #: The largest number of objects on a page of a list, and how many requests for further pages fail.
        self.page_size, self.expired_pages = 500, 0
        #: HTTP status for all requests to a path.
        self.errors: dict[str, int] = {}
        #: The same for watches that follow a list, and further headers of all responses that are no watch.
        self.watch_errors: dict[str, int] = {}
        self.headers: dict[str, str] = {}
        #: Paths whose watches send nothing more, and do not end.
        self.silent: set[str] = set()
        #: Paths whose next response is cut, or followed by invalid data.
        self.cut: list[str] = []
        self.garbage: list[str] = []
        #: What happens to the next requests to a path: an HTTP status, ``cut`` (the connection ends after half of the
        #: response), ``half`` (a valid response has half of the body) or None (nothing).
        self.faults: dict[str, list[int | str | None]] = {}
        #: The URL of :func:`api_server`, and the headers of the last request.
        self.host, self.request_headers = "", None
        #: The entry of a kubeconfig for the server of :func:`tls_api_server`.
        self.cluster: dict[str, str] = {}
        #: Path and query of each request.
        self.requests: list[tuple[str, dict[str, str]]] = []
        self.generation = 0
        #: What answers for the paths with these beginnings. So two API groups can have different objects of a kind.
        self.stores: dict[str, ClusterApi] = {}

    def set_list(self, path: str, version: str, kind: str, items: list[Object]) -> None:
        """Serve a kind at a path, with these objects."""
        self.paths[path] = version, kind
        others = [item for item in self.objects.values() if item["kind"] != kind]
        self.replace([*others, *({"apiVersion": version, "kind": kind, **item} for item in items)])

    def replace(self, objects: list[Object]) -> None:
        """Change the cluster to these objects, one event after the other."""
        wanted = {_key(item): item for item in objects}
        for key in [key for key in self.objects if key not in wanted]:
            self.delete(*key)
        self.put(*(item for key, item in wanted.items()
                   if _without_version(self.objects.get(key)) != _without_version(item)))

    def put(self, *objects: Object) -> None:
        """Create or change objects."""
        with self.changed:
            for item in objects:
                kind = "MODIFIED" if _key(item) in self.objects else "ADDED"
                self.version += 1
                new = {**item, "metadata": {**item["metadata"], "resourceVersion": str(self.version)}}
                self.objects[_key(item)] = new
                self.events.append((self.version, kind, new))
            self.changed.notify_all()

    def delete(self, kind: str, namespace: str, name: str) -> None:
        """Delete an object."""
        with self.changed:
            item = self.objects.pop((kind, namespace, name))
            self.version += 1
            self.events.append((self.version, "DELETED", {
                **item, "metadata": {**item["metadata"], "resourceVersion": str(self.version)}}))
            self.changed.notify_all()

    def disconnect(self) -> None:
        """End all watches."""
        with self.changed:
            self.generation += 1
            self.changed.notify_all()

    def expire(self) -> None:
        """Forget all changes, so that clients need new lists, and end all watches."""
        with self.changed:
            self.oldest = self.version
            self.events.clear()
            self.disconnect()

    def selected(self, kind: str, query: dict[str, str]) -> list[Object]:
        """Return the objects of a kind that match the selectors of a request."""
        return [item for item in self.objects.values() if item["kind"] == kind and matches(item, query)]


def matches(item: Object, query: dict[str, str]) -> bool:
    """Return whether an object matches ``!label``, ``field=value`` and ``field!=value``."""
    labels = item["metadata"].get("labels") or {}
    if any(part.startswith("!") and part[1:] in labels for part in query.get("labelSelector", "").split(",")):
        return False
    field, equals, value = query.get("fieldSelector", "").partition("=")
    found: Any = item
    for name in field.rstrip("!").split("."):
        found = found.get(name, {}) if equals else found
    return not equals or (found == value) != field.endswith("!")


def _key(item: Object) -> Key:
    return item["kind"], item["metadata"].get("namespace", ""), item["metadata"]["name"]


def _without_version(item: Object | None) -> Object | None:
    return item and {**item, "metadata": {key: value for key, value in item["metadata"].items()
                                          if key != "resourceVersion"}}


@contextmanager
def cluster_api(one: Node, folder: Path, api: ClusterApi | None = None) -> Iterator[ClusterApi]:
    """Run a server on ``127.0.0.1:6443`` of a node. ``folder`` gets ``ca.crt``, ``token``, and a client certificate.

    ``api``: the cluster, if another node already has a server for it.
    """
    create_certificates(folder)
    api = api or ClusterApi()
    with _stopping(serve(api, one.listen(HOST, PORT), folder)):
        yield api


@contextmanager
def api_server(lists: Lists, context: ssl.SSLContext | None = None) -> Iterator[ClusterApi]:
    """Run a server with only these paths on a free port of 127.0.0.1. ``context``: the settings for HTTPS."""
    api, listener = ClusterApi(), socket.create_server((HOST, 0))
    api.paths, api.host = {}, f"{'https' if context else 'http'}://{HOST}:{listener.getsockname()[1]}"
    for path, content in lists.items():
        api.set_list(path, *content)
    with _stopping(_Server(api, context, listener)):
        yield api


@contextmanager
def tls_api_server(lists: Lists) -> Iterator[ClusterApi]:
    """Run :func:`api_server` with TLS, without which the credentials of a kubeconfig are not sent."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        create_certificates(folder)
        context = tls((folder / "server.crt", folder / "server.key"), folder / "ca.crt")
        authority = base64.b64encode((folder / "ca.crt").read_bytes()).decode()
    with api_server(lists, context) as api:
        api.cluster = {"server": api.host, "certificate-authority-data": authority}
        yield api


@contextmanager
def _stopping(server: _Server) -> Iterator[None]:
    try:
        yield
    finally:
        for api in (server.api, *server.api.stores.values()):
            api.disconnect()
        server.shutdown()
        server.server_close()


def serve(api: ClusterApi, listener: socket.socket, folder: Path) -> _Server:
    """Start a server with the certificates of a folder."""
    return _Server(api, tls((folder / "server.crt", folder / "server.key"), folder / "ca.crt"), listener)


def tls(certificate: tuple[Path, Path], client_ca: Path) -> ssl.SSLContext:
    """Return the settings of a server with this certificate and key, which accepts certificates of ``client_ca``."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*certificate)
    context.load_verify_locations(client_ca)
    context.verify_mode = ssl.CERT_OPTIONAL
    return context


def create_certificates(folder: Path, host: str = HOST) -> None:
    """Create a certificate authority, certificates for a server and a client, and a kubeconfig."""
    folder.mkdir(exist_ok=True)
    (folder / "token").write_text(TOKEN)
    (folder / "kubeconfig").write_text(json.dumps(_kubeconfig(host)))
    if (folder / "ca.crt").exists():
        return
    _openssl(folder, "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
             "-subj", "/CN=test CA", "-keyout", "ca.key", "-out", "ca.crt")
    for name, extension in (("server", f"subjectAltName=IP:{HOST},DNS:kubernetes"), ("client", "subjectAltName=DNS:x")):
        (folder / "extensions").write_text(extension)
        _openssl(folder, "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                 f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.csr")
        _openssl(folder, "x509", "-req", "-in", f"{name}.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-CAcreateserial",
                 "-days", "2", "-extfile", "extensions", "-out", f"{name}.crt")


def _kubeconfig(host: str) -> Object:
    cluster = {"server": f"https://{host}:{PORT}", "certificate-authority": "ca.crt", "tls-server-name": "kubernetes"}
    return {"apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}], "users": [{"name": "test", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}


def _openssl(folder: Path, *words: str) -> None:
    subprocess.run(["openssl", *words], cwd=folder, check=True, capture_output=True)


class _Server(ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self, api: ClusterApi, context: ssl.SSLContext | None, listener: socket.socket) -> None:
        super().__init__(listener.getsockname(), _Handler, bind_and_activate=False)
        self.socket.close()
        self.socket = listener
        self.api = api
        self.context = context
        threading.Thread(target=self.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        """Answer a request in its own thread."""
        with suppress(OSError), self.context.wrap_socket(request, True) if self.context else request as connection:
            super().finish_request(connection, client_address)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Server
    fault: int | str | None = None

    @property
    def _api(self) -> ClusterApi:
        api = self.server.api
        return next((store for prefix, store in api.stores.items() if self.path.startswith(prefix)), api)

    def do_GET(self) -> None:
        api, url = self._api, urlsplit(self.path)
        query = {name: values[0] for name, values in parse_qs(url.query).items()}
        # As soon as a test can see the request, disconnect() must end it.
        generation = api.generation
        api.requests.append((url.path, query))
        api.request_headers = self.headers
        self.fault = api.faults[url.path].pop(0) if api.faults.get(url.path) else None
        if refusal := self._refusal():
            self._error(*refusal)
        elif isinstance(self.fault, int):
            self._error(self.fault, f"fault {self.fault} of the test")
        elif url.path in api.errors:
            self._error(api.errors[url.path])
        elif url.path in api.watch_errors and "resourceVersion" in query:
            self._error(api.watch_errors[url.path])
        elif url.path == "/version":
            self._send(200, {"major": "1", "minor": "37", "gitVersion": "v1.37.0"})
        elif url.path not in api.paths:
            parent, _slash, name = url.path.rpartition("/")
            item = api.objects.get((api.paths.get(parent, ("", ""))[1], "", name))
            self._send(200, item) if item else self._error(404)
        elif "watch" not in query:
            self._list(url.path, query)
        elif "sendInitialEvents" in query and not api.streams_lists:
            self._error(422)
        elif "sendInitialEvents" not in query and int(query.get("resourceVersion", api.oldest)) < api.oldest:
            self._error(410)
        else:
            self._watch(url.path, query, generation)

    def do_POST(self) -> None:
        """Accept the events that kube-proxy writes."""
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if refusal := self._refusal():
            self._error(*refusal)
        else:
            self._send(201, body)

    def _refusal(self) -> tuple[int, str] | None:
        """Return status and message for a client without valid credentials."""
        certificate = self.connection.getpeercert() if self.server.context else None
        if self.headers.get("Authorization") == f"Bearer {TOKEN}":
            return None
        if certificate:
            return (401, "Unauthorized") if ssl.cert_time_to_seconds(certificate["notAfter"]) < time.time() else None
        return (401, "") if "Authorization" in self.headers else (403, 'User "system:anonymous" cannot list resource')

    def _list(self, path: str, query: dict[str, str]) -> None:
        api, (version, kind) = self._api, self._api.paths[path]
        with api.changed:
            resource_version, items = str(api.version), api.selected(kind, query)
        if "continue" in query and api.expired_pages:
            api.expired_pages -= 1
            self._error(410)
            return
        start, limit = int(query.get("continue", 0)), min(api.page_size, int(query.get("limit", 500)))
        more = {"continue": str(start + limit)} if start + limit < len(items) else {}
        # Like a real server, leave out kind and version of the items.
        page = [{key: value for key, value in item.items() if key not in ("kind", "apiVersion")}
                for item in items[start:start + limit]]
        self._send(200, {"kind": f"{kind}List", "apiVersion": version, "items": page,
                         "metadata": {"resourceVersion": resource_version, **more}})

    def _error(self, status: int, message: str = "") -> None:
        reason = {"reason": "NotFound"} if status == 404 else {}
        self._send(status, {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": status,
                            "message": message or f"error {status}", **reason})

    def _send(self, status: int, value: Object) -> None:
        body = json.dumps(value).encode()
        path = self.path.partition("?")[0]
        if path in self._api.cut:
            self._api.cut.remove(path)
            self.fault = "cut"
        if self.fault == "half":
            body = body[:len(body) // 2]
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        for name, text in self._api.headers.items():
            self.send_header(name, text)
        self.end_headers()
        if self.fault == "cut":
            body, self.close_connection = body[:len(body) // 2], True
        self.wfile.write(body)

    def _watch(self, path: str, query: dict[str, str], generation: int) -> None:
        api, (version, kind) = self._api, self._api.paths[path]
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        with api.changed:
            seen = int(query.get("resourceVersion") or 0)
            lines: list[Object] = []
            if "sendInitialEvents" in query and api.old_etcd:
                lines = [{"type": "ERROR", "object": {"kind": "Status", "code": 500, "message": "storage feature"}}]
            elif "sendInitialEvents" in query:
                seen = api.version
                lines = [{"type": "ADDED", "object": item} for item in api.selected(kind, query)]
                lines.append({"type": "BOOKMARK", "object": {"kind": kind, "apiVersion": version, "metadata": {
                    "resourceVersion": str(seen), "annotations": {"k8s.io/initial-events-end": "true"}}}})
        end = time.monotonic() + int(query.get("timeoutSeconds", 3600))
        while True:
            self._write(path, lines)
            with api.changed:
                while (api.generation == generation and min(api.version, api.cached_version) <= seen
                       and time.monotonic() < end):
                    api.changed.wait(end - time.monotonic())
                if path in api.silent:
                    api.changed.wait_for(lambda: api.generation != generation)
                if api.generation != generation or time.monotonic() >= end:
                    break
                lines = [{"type": event, "object": item} for number, event, item in api.events
                         if seen < number <= api.cached_version and item["kind"] == kind and matches(item, query)]
                seen = min(api.version, api.cached_version)
                if "allowWatchBookmarks" in query and api.sends_bookmarks:
                    lines.append({"type": "BOOKMARK", "object": {"kind": kind, "apiVersion": version, "metadata": {
                        "resourceVersion": str(seen)}}})
        self.wfile.write(b"0\r\n\r\n")

    def _write(self, path: str, lines: list[Object]) -> None:
        """Write events in chunks that end anywhere."""
        data = b"".join(json.dumps(line).encode() + b"\n" for line in lines)
        if path in self._api.garbage:
            self._api.garbage.remove(path)
            data += b'{"type": 1}\n'
        while data:
            size = random.randint(1, 5000)
            chunk, data = data[:size], data[size:]
            self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))
        self.wfile.flush()
        if path in self._api.cut:
            self._api.cut.remove(path)
            raise OSError("cut")

    def log_message(self, *_arguments: Any) -> None:
        pass


if __name__ == "__main__":
    _api = ClusterApi()
    serve(_api, socket.create_server(("", PORT)), Path(sys.argv[1]))
    for _line in sys.stdin:
        _api.replace(json.loads(_line))
