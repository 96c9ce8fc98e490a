# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reading a cluster from an API server: the result is complete, or there is an error."""

from __future__ import annotations

import base64
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.listing import RESOURCES
from ansible_collections.metal.nodenet.plugins.modules import cluster_snapshot
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster import api_options
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api import read_api
from support.drivers.own_tasks import drive_plays
from support.fakes.certificates import Authority
from support.fakes.cluster_api import TOKEN, ClusterApi, api_server, tls, tls_api_server
from support.harness.playbooks import changed, failure
from support.samples.builders import endpoint_slice, service

KINDS_OPTION = yaml.safe_load(cluster_snapshot.DOCUMENTATION)["options"]["api"]["suboptions"]["kinds"]
SERVICES, NODES = "/api/v1/services", "/api/v1/nodes"
CONFIG_MAPS = "/api/v1/namespaces/kube-system/configmaps"
CRD, V3 = "/apis/crd.projectcalico.org/v1", "/apis/projectcalico.org/v3"


def bare(kind: str, name: str, **fields: Any) -> dict[str, Any]:
    """Return an item of a list response, which has kind and version only once."""
    return {"metadata": {"name": name, "managedFields": [{"manager": "kubectl"}]}, **fields}


def as_item(item: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in item.items() if key not in ("kind", "apiVersion")}


def lists() -> dict[str, tuple[str, str, list[dict[str, Any]]]]:
    return {
        SERVICES: ("v1", "Service", [as_item(service(f"web-{number}")) for number in range(7)]),
        "/apis/discovery.k8s.io/v1/endpointslices": (
            "discovery.k8s.io/v1", "EndpointSlice", [as_item(endpoint_slice("10.244.1.5"))]),
        NODES: ("v1", "Node", [bare("Node", "node-1")]),
        CONFIG_MAPS: ("v1", "ConfigMap", [bare("ConfigMap", "coredns"), bare("ConfigMap", "kube-proxy")]),
        "/api/v1/pods": ("v1", "Pod", [bare("Pod", "a")]),
    }


@pytest.fixture
def server() -> Iterator[ClusterApi]:
    with api_server(lists()) as one:
        yield one


@pytest.fixture
def tls_server() -> Iterator[ClusterApi]:
    with tls_api_server(lists()) as one:
        yield one


def options(server: ClusterApi, **changes: Any) -> dict[str, Any]:
    return {"host": server.host, "api_key": TOKEN, "kinds": KINDS_OPTION["default"], "page_size": 3, "timeout": 5,
            "warnings": [], **changes}


def names(items: list[Any], kind: str) -> list[str]:
    return [item["metadata"]["name"] for item in items if item["kind"] == kind]


def test_all_pages_are_read_and_optional_kinds_can_be_missing(server: ClusterApi) -> None:
    address, items = read_api(**options(server))
    assert address == server.host
    assert names(items, "Service") == [f"web-{number}" for number in range(7)]
    assert [query for path, query in server.requests if path == SERVICES] == [
        {"limit": "3"}, {"limit": "3", "continue": "3"}, {"limit": "3", "continue": "6"}]
    assert {item["kind"]: item["apiVersion"] for item in items} == {
        "Service": "v1", "EndpointSlice": "discovery.k8s.io/v1", "Node": "v1", "ConfigMap": "v1"}
    assert names(items, "ConfigMap") == ["kube-proxy"]
    assert not any("managedFields" in item["metadata"] for item in items)


@pytest.mark.parametrize(("place", "version"), [(CRD, "crd.projectcalico.org/v1"), (V3, "projectcalico.org/v3")])
def test_pools_are_read_from_both_apis(server: ClusterApi, place: str, version: str) -> None:
    server.set_list(place + "/ippools", version, "IPPool", [bare("IPPool", "pods", spec={"cidr": "10.244.0.0/16"})])
    _address, items = read_api(**options(server))
    assert [item["apiVersion"] for item in items if item["kind"] == "IPPool"] == [version]


def test_pods_are_read_on_request(server: ClusterApi) -> None:
    assert names(read_api(**options(server, kinds=["Service", "Pod"]))[1], "Pod") == ["a"]
    assert [path for path, _query in server.requests if path == "/api/v1/pods"]


def test_an_expired_list_is_read_again(server: ClusterApi) -> None:
    server.faults[SERVICES] = [None, 410, None, None, 410]
    _address, items = read_api(**options(server))
    assert names(items, "Service") == [f"web-{number}" for number in range(7)]
    server.faults[SERVICES] = [None, 410] * 3
    with pytest.raises(ClusterFileError, match=r"expired 3 times .*\(410\)\. Increase page_size"):
        read_api(**options(server))


@pytest.mark.parametrize(("path", "faults", "message"), [
    pytest.param(SERVICES, [400], "api/v1/services: 400 fault 400 of the test", id="400"),
    pytest.param(SERVICES, [403], "403 fault 403 of the test. Allow the verb list for the resource services. If "
                 "the cluster does not need Service", id="403"),
    pytest.param(SERVICES, [None, 403], "403 fault 403", id="403 in the middle"),
    pytest.param(SERVICES, [500], "500 fault 500", id="500"),
    pytest.param(SERVICES, [None, None, 500], "500 fault 500", id="500 on the last page"),
    pytest.param(SERVICES, [410], "410 fault 410", id="410 on the first page"),
    pytest.param(SERVICES, [404], r"does not serve Service at /api/v1/services \(404\)", id="404"),
    pytest.param(SERVICES, [None, 404], "404 .* in the middle of the list", id="404 in the middle"),
    pytest.param(SERVICES, ["cut", "cut", "cut", "cut"], "the response is incomplete|is not valid JSON", id="cut"),
    pytest.param(SERVICES, [None, "cut"], "the response is incomplete|is not valid JSON", id="cut in the middle"),
    pytest.param(SERVICES, ["half"], "the response is not valid JSON", id="half of a response"),
    pytest.param(CRD + "/ippools", [503], "503 fault 503", id="503 for an optional kind"),
])
def test_every_error_ends_the_read(server: ClusterApi, path: str, faults: list[Any], message: str) -> None:
    server.faults[path] = faults
    with pytest.raises(ClusterFileError, match=message) as error:
        read_api(**options(server))
    assert TOKEN not in str(error.value)
    assert server.host in str(error.value)


@pytest.mark.parametrize(("paths", "unknown", "resource"), [
    ([CRD + "/felixconfigurations", V3 + "/felixconfigurations"], "the options of Calico", "felixconfigurations"),
    ([CRD + "/clusterinformations"], "the version of Calico", "clusterinformations"),
    ([CONFIG_MAPS], "the configuration of kube-proxy", "configmaps"),
    ([CRD + "/ippools"], "whether the cluster has Calico", "ippools"),
])
def test_without_permission_for_an_optional_kind_there_is_a_warning(
    server: ClusterApi, paths: list[str], unknown: str, resource: str
) -> None:
    server.faults = {path: [403] for path in paths}
    warnings: list[str] = []
    assert len(names(read_api(**options(server, warnings=warnings))[1], "Service")) == 7
    [warning] = warnings
    assert f"{paths[0]}: 403 fault 403" in warning
    assert f"So {unknown} is unknown. Allow the verb list for the resource {resource}" in warning


def test_a_kind_that_is_forbidden_in_one_api_is_read_from_the_other(server: ClusterApi) -> None:
    server.faults[CRD + "/ippools"] = [403]
    server.set_list(V3 + "/ippools", "projectcalico.org/v3", "IPPool", [bare("IPPool", "pods")])
    warnings: list[str] = []
    assert names(read_api(**options(server, warnings=warnings))[1], "IPPool") == ["pods"]
    assert warnings == []


@pytest.mark.parametrize("resource", ["ippools", "bgpconfigurations", "felixconfigurations"])
def test_calicos_rules_are_not_removed_because_a_permission_is_missing(server: ClusterApi, resource: str) -> None:
    server.set_list(CRD + "/clusterinformations",
                    "crd.projectcalico.org/v1", "ClusterInformation", [bare("ClusterInformation", "default")])
    server.faults[f"{CRD}/{resource}"] = [403]
    with pytest.raises(ClusterFileError, match=f"{resource}: 403 fault 403 .* remove the kind from"):
        read_api(**options(server))


@pytest.mark.parametrize(("response", "message"), [
    (("v1", "Pod", []), "the response is a 'PodList', not a ServiceList"),
    (("v1", "Status", []), "the response is a 'StatusList'"),
])
def test_a_response_of_another_kind_is_refused(server: ClusterApi, response: Any, message: str) -> None:
    server.set_list(SERVICES, *response)
    with pytest.raises(ClusterFileError, match=message):
        read_api(**options(server))


def test_a_refused_and_an_impossible_connection_are_reported(server: ClusterApi) -> None:
    with pytest.raises(ClusterFileError, match="refused.*401") as error:
        read_api(**options(server, api_key="another-secret"))
    assert "another-secret" not in str(error.value)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with pytest.raises(ClusterFileError, match="cannot connect to the server"):
            read_api(**options(server, host=f"http://127.0.0.1:{unused.getsockname()[1]}"))


def test_a_server_that_asks_for_patience_is_asked_again(server: ClusterApi) -> None:
    server.headers["Retry-After"] = "0"
    server.faults[SERVICES] = [None, *[429] * 10]
    assert len(names(read_api(**options(server))[1], "Service")) == 7
    server.faults[SERVICES] = [429] * 11
    with pytest.raises(ClusterFileError, match="429 fault 429"):
        read_api(**options(server))


def test_retry_after_is_obeyed_up_to_the_timeout(server: ClusterApi, monkeypatch: pytest.MonkeyPatch) -> None:
    pauses: list[float] = []
    monkeypatch.setattr("time.sleep", pauses.append)
    for seconds in ("2", "3600"):
        server.headers["Retry-After"], server.faults[SERVICES] = seconds, [429]
        read_api(**options(server, kinds=["Service"]))
    assert pauses == [2, 5]


@pytest.mark.parametrize("name", ["127.0.0.1", "localhost"])
def test_a_server_on_this_machine_is_reached_without_the_proxy_of_the_environment(
    server: ClusterApi, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    given = options(server, host=server.host.replace("127.0.0.1", name), kinds=["Node"])
    with api_server(lists()) as proxy:
        for variable, value in (("https_proxy", proxy.host), ("http_proxy", proxy.host), ("no_proxy", "")):
            monkeypatch.setenv(variable, value)
            monkeypatch.setenv(variable.upper(), value)
        read_api(**given)
        assert (len(server.requests), len(proxy.requests)) == (1, 0)
        read_api(**given, proxy=proxy.host)
        assert (len(server.requests), len(proxy.requests)) == (1, 1)


def test_all_documented_kinds_can_be_read() -> None:
    assert set(KINDS_OPTION["choices"]) == set(RESOURCES)


def kubeconfig(api: ClusterApi, user: dict[str, str] | None = None, /, **cluster: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {**api.cluster, "server": api.host, **cluster}}],
            "users": [{"name": "test", "user": {"token": TOKEN} if user is None else user}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}


# --- client certificates ---


def embedded(path: Path) -> str:
    return base64.b64encode(path.read_bytes()).decode()


def certificate_kubeconfig(server: ClusterApi, ca: Path, certificate: tuple[Path, Path] | None) -> dict[str, Any]:
    """Return a kubeconfig like that of kubeadm, which contains the certificates."""
    user = certificate and {"client-certificate-data": embedded(certificate[0]),
                            "client-key-data": embedded(certificate[1])}
    return kubeconfig(server, user or {}, **{"certificate-authority-data": embedded(ca)})


def read_with(server: ClusterApi, **connection: Any) -> list[Any]:
    return read_api(**{**options(server), "host": None, "api_key": None, **connection})[1]


@pytest.mark.slow
def test_client_certificates(tmp_path: Path) -> None:
    ca = Authority(tmp_path, "ca")
    admin = ca.issue("admin")
    with api_server(lists(), tls(ca.issue("server"), ca.path)) as server:
        inside = certificate_kubeconfig(server, ca.path, admin)
        as_files = kubeconfig(server, {"client-certificate": str(admin[0]), "client-key": str(admin[1])},
                              **{"certificate-authority": str(ca.path)})
        # The inventory plugin and a task can read the same cluster in one process.
        for config in (inside, inside, as_files):
            assert len(names(read_with(server, kubeconfig=config), "Service")) == 7
        separate = read_with(server, host=server.host, ca_cert=str(ca.path), client_cert=str(admin[0]),
                             client_key=str(admin[1]))
        assert len(names(separate, "Service")) == 7


def test_certificates_that_are_not_accepted(tmp_path: Path) -> None:
    ca, other = Authority(tmp_path, "ca"), Authority(tmp_path, "other")
    admin, expired = ca.issue("admin"), ca.issue("expired", expired=True)
    check = "Check the credentials in kubeconfig"
    context = tls(ca.issue("server"), ca.path)
    # OpenSSL's X509_V_FLAG_NO_CHECK_TIME: like the real server, refuse an expired certificate only after the handshake.
    context.verify_flags |= 0x200000
    with api_server(lists(), context) as server:
        for client_ca, certificate, message in [
            (ca.path, expired, f"401 Unauthorized. {check}"),
            (ca.path, None, f'"system:anonymous" cannot list resource. {check}'),
            (other.path, admin, "is not trusted: self-signed certificate in certificate chain. Check ca_cert or"),
        ]:
            with pytest.raises(ClusterFileError) as error:
                read_with(server, kubeconfig=certificate_kubeconfig(server, client_ca, certificate))
            assert message in str(error.value)
        assert not [request for request in server.requests if request[0] != SERVICES]
    with api_server(lists(), tls(ca.issue("old-server", expired=True), ca.path)) as server, \
            pytest.raises(ClusterFileError, match="is not trusted: certificate has expired"):
        read_with(server, kubeconfig=certificate_kubeconfig(server, ca.path, admin))


# --- in a play ---


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("how", ["token", "kubeconfig as a file", "kubeconfig inline"])
def test_a_snapshot_from_the_api(request: pytest.FixtureRequest, tmp_path: Path, how: str) -> None:
    server = request.getfixturevalue("server" if how == "token" else "tls_server")
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(kubeconfig(server)))
    api = {"token": {"host": server.host, "api_key": TOKEN},
           "kubeconfig as a file": {"kubeconfig": str(tmp_path / "kubeconfig"), "context": "test"},
           "kubeconfig inline": {"kubeconfig": kubeconfig(server)}}[how]
    task = {"metal.nodenet.cluster_snapshot": {"api": {**api, "page_size": 2}, "dest": str(tmp_path / "snapshots")},
            "register": "snapshot"}
    (tmp_path / "tmp").mkdir()
    done = drive_plays(tmp_path, [{"hosts": "localhost", "tasks": [
        task, {"ansible.builtin.debug": {"msg": "{{ snapshot | to_json }}"}}]}], {}, "-vvvv",
        environment={"TMPDIR": str(tmp_path / "tmp")})
    assert changed(done) == {"localhost": 1}
    assert '"services": 7' in done.stdout.replace("\\", "")
    assert TOKEN not in done.text
    assert ("api_key is sent in clear" in " ".join(done.text.split())) == (how == "token")
    assert len([request for request in server.requests if request[0] == SERVICES]) == 4
    left = [path for path in (tmp_path / "tmp").rglob("*") if path.is_file()]
    assert left == [], "temporary files of the client remain"
    server.faults[NODES] = [500]
    refused = drive_plays(tmp_path, [{"hosts": "localhost", "tasks": [task]}], {}, "-vvvv")
    assert "/api/v1/nodes: 500" in failure(refused)
    assert TOKEN not in refused.text
    assert len(list((tmp_path / "snapshots").glob("cluster-*"))) == 1


def test_a_read_does_not_use_the_credentials_of_an_earlier_one(tls_server: ClusterApi) -> None:
    read_with(tls_server, kubeconfig=kubeconfig(tls_server))
    with pytest.raises(ClusterFileError, match="401"):
        read_api(**options(tls_server, api_key="another token", validate_certs=False))


def test_host_wins_over_a_kubeconfig_with_a_token(tls_server: ClusterApi) -> None:
    with api_server(lists()) as other:
        config = kubeconfig(tls_server, server=other.host)
        assert names(read_with(tls_server, host=tls_server.host, kubeconfig=config), "Node") == ["node-1"]
        assert not other.requests


def test_an_auth_provider_gives_its_token(tls_server: ClusterApi) -> None:
    token = "e30." + base64.urlsafe_b64encode(b'{"exp": 4000000000  }').decode() + ".c2ln"
    config = kubeconfig(tls_server)
    config["users"][0]["user"] = {"auth-provider": {"name": "oidc", "config": {"id-token": token}}}
    with pytest.raises(ClusterFileError, match="401"):
        read_with(tls_server, kubeconfig=config)
    assert tls_server.request_headers["Authorization"] == f"Bearer {token}"


def test_without_a_kubeconfig_a_pod_uses_its_service_account(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    ca = Authority(tmp_path, "ca")
    (tmp_path / "ca.crt").symlink_to(ca.path)
    monkeypatch.setattr(api_options, "_SERVICE_ACCOUNT", str(tmp_path))
    with api_server(lists(), tls(ca.issue("server"), ca.path)) as server:
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", server.host.rpartition(":")[2])
        with pytest.raises(ClusterFileError, match="none does not exist. Set kubeconfig"):
            read_with(server)
        (tmp_path / "token").write_text(TOKEN)
        assert names(read_with(server), "Node") == ["node-1"]
