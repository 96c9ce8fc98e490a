# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real API server of Kubernetes with etcd, in the network namespace of a test node."""

from __future__ import annotations

import json
import ssl
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path

from live.binaries import binary
from support.fakes.cluster_api import HOST, PATHS, PORT, TOKEN, Key, Object, create_certificates
from support.fakes.programs import process
from support.harness.node import Node, enter_namespace
from support.harness.waiting import wait_until

_ETCD_PORT = 2379
#: The servers also end if the tests are killed.
_END_WITH_TESTS = ("setpriv", "--pdeathsig=KILL")
#: What kube-proxy reads.
_LISTS = [path for path, (version, kind) in PATHS.items()
          if kind in ("Service", "EndpointSlice", "Node") and "beta" not in version]


class ClusterAdmin:
    """Changes the objects of the cluster, with all permissions."""

    def __init__(self, one: Node, folder: Path) -> None:
        self._tls = ssl.create_default_context(cafile=str(folder / "ca.crt"))
        self._tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self._inside = ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(one.name,))

    def request(self, method: str, path: str, body: Object | None = None) -> Object:
        """Return the response of the API server, which must be a success."""
        status, text = self.send(HTTPSConnection(HOST, PORT, context=self._tls), method, path, body)
        assert status < 300, f"{method} {path}: {status} {text}"
        response: Object = json.loads(text)
        return response

    def send(self, connection: HTTPConnection, method: str, path: str, body: Object | None) -> tuple[int, str]:
        """Send a request from the node, to etcd without the token. Return the status and the response."""
        def exchange() -> tuple[int, str]:
            headers = {"Content-Type": "application/apply-patch+yaml" if method == "PATCH" else "application/json"}
            if isinstance(connection, HTTPSConnection):
                headers["Authorization"] = f"Bearer {TOKEN}"
            connection.request(method, path, json.dumps(body) if body is not None else None, headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

        try:
            return self._inside.submit(exchange).result()
        finally:
            connection.close()

    def is_ready(self) -> bool:
        """Return whether the API server has started completely."""
        try:
            return self.send(HTTPSConnection(HOST, PORT, context=self._tls), "GET", "/readyz", None)[0] == 200
        except (OSError, HTTPException):
            return False

    def put(self, *objects: Object) -> None:
        """Create or change objects."""
        for item in objects:
            self.request("PATCH", f"{_path(item)}?fieldManager=test&force=true", item)

    def delete(self, kind: str, namespace: str, name: str) -> None:
        """Delete an object."""
        self.request("DELETE", _path(self.objects[kind, namespace, name]))

    @property
    def objects(self) -> dict[Key, Object]:
        """All Services, EndpointSlices and Nodes."""
        items = [{"apiVersion": PATHS[path][0], "kind": PATHS[path][1], **item} for path in _LISTS
                 for item in self.request("GET", path)["items"]]
        return {(item["kind"], item["metadata"].get("namespace", ""), item["metadata"]["name"]): item for item in items}

    @property
    def version(self) -> str:
        """The version of the latest change."""
        return str(self.request("GET", "/api/v1/services?limit=1")["metadata"]["resourceVersion"])

    def has_expired(self, version: str) -> bool:
        """Return whether a watch cannot continue from this version."""
        path = f"/api/v1/services?watch=true&timeoutSeconds=1&resourceVersion={version}"
        status, events = self.send(HTTPSConnection(HOST, PORT, context=self._tls), "GET", path, None)
        return status == 410 or '"code":410' in events

    def compact(self) -> None:
        """Let etcd forget all older versions of the objects."""
        status, response = self.send(HTTPConnection(HOST, _ETCD_PORT), "POST", "/v3/kv/compaction",
                                     {"revision": self.version, "physical": True})
        assert status == 200, response


def _path(item: Object) -> str:
    """Return the API path of an object."""
    version, namespace = item["apiVersion"], item["metadata"].get("namespace")
    return "/".join(["/apis" if "/" in version else "/api", version, *(["namespaces", namespace] if namespace else []),
                     f"{item['kind'].lower()}s", item["metadata"]["name"]])


@contextmanager
def etcd(one: Node, folder: Path) -> Iterator[None]:
    """Run etcd on a node."""
    client, peer = f"http://{HOST}:{_ETCD_PORT}", f"http://{HOST}:{_ETCD_PORT + 1}"
    command = [*_END_WITH_TESTS, binary("etcd"), "--data-dir", folder / "etcd", "--unsafe-no-fsync",
               "--log-level", "error", "--listen-client-urls", client, "--advertise-client-urls", client,
               "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
               "--initial-cluster", f"default={peer}"]
    with open(folder / "etcd.log", "a", encoding="utf-8") as log, process(one, list(map(str, command)), stderr=log):
        yield


@contextmanager
def kube_apiserver(one: Node, folder: Path, *options: str) -> Iterator[ClusterAdmin]:
    """Run the API server on ``127.0.0.1:6443`` of a node with etcd.

    ``folder`` gets the files of ``create_certificates``, unless it has ``ca.crt``, ``server.crt`` and ``server.key``.
    The token and the kubeconfig belong to an administrator. ``options`` add flags, or replace those with one value.
    """
    create_certificates(folder)
    (folder / "tokens.csv").write_text(f"{TOKEN},admin,admin,system:masters\n")
    command = [
        *_END_WITH_TESTS, binary("kube-apiserver"),
        f"--etcd-servers=http://{HOST}:{_ETCD_PORT}", f"--bind-address={HOST}",
        f"--secure-port={PORT}", "--advertise-address=192.0.2.11", "--endpoint-reconciler-type=none",
        "--authorization-mode=RBAC", f"--token-auth-file={folder}/tokens.csv", f"--client-ca-file={folder}/ca.crt",
        f"--tls-cert-file={folder}/server.crt", f"--tls-private-key-file={folder}/server.key",
        "--service-cluster-ip-range=10.96.0.0/12", "--service-account-issuer=https://kubernetes.default.svc",
        f"--service-account-signing-key-file={folder}/server.key", f"--service-account-key-file={folder}/server.crt",
        *options]
    log = folder / "apiserver.log"
    with open(log, "a", encoding="utf-8") as output, process(one, list(map(str, command)), stderr=output) as server:
        admin = ClusterAdmin(one, folder)
        wait_until(lambda: server.poll() is not None or admin.is_ready(), f"the API server is ready, see {log}")
        assert server.poll() is None, log.read_text()[-5000:]
        yield admin
