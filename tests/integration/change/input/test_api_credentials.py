# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Credentials travel only over TLS, are chosen as kubectl chooses them, and still work for kubectl afterwards."""

from __future__ import annotations

import base64
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl

import pytest
import yaml
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_client import ApiAccess, ApiClient
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_error import ApiError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api import read_api
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.transport import connected
from support.drivers.role import drive
from support.fakes.cluster_api import TOKEN, api_server, create_certificates, tls
from support.samples.user_repository import TOP

NODES = "/api/v1/nodes"
LISTS = {NODES: ("v1", "Node", [])}
PLUGIN = {"apiVersion": "client.authentication.k8s.io/v1", "command": "not-installed"}
CERTIFICATE = {"client-certificate": "client.crt", "client-key": "client.key"}


def jwt(seconds):
    return f"e30.{base64.urlsafe_b64encode(json.dumps({'exp': time.time() + seconds}).encode()).decode()}.c2ln"


@pytest.fixture
def context(tmp_path):
    create_certificates(tmp_path)
    return tls((tmp_path / "server.crt", tmp_path / "server.key"), tmp_path / "ca.crt")


@pytest.fixture
def secure(context):
    with api_server(LISTS, context) as server:
        yield server


@pytest.fixture
def plain():
    with api_server(LISTS) as server:
        yield server


@pytest.fixture
def warnings(monkeypatch):
    shown = []
    monkeypatch.setattr(Display(), "warning", shown.append)
    return shown


def kubeconfig(folder, server, user, dump=yaml.safe_dump, **cluster):
    if server.startswith("https"):
        cluster["certificate-authority"] = str(folder / "ca.crt")
    (folder / "config").write_text(dump({
        "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": {"server": server, **cluster}}], "users": [{"name": "u", "user": user}]}))
    return str(folder / "config")


def read(**connection):
    return read_api(["Node"], 500, 5, [], **connection)


def credentials_seen(server):
    return [name for name in server.request_headers if name.startswith(("Authorization", "Impersonate"))]


# --- without TLS ---


@pytest.mark.parametrize("user", [
    {"token": TOKEN}, {"tokenFile": "token"}, {"username": "a", "password": "b"}, {"as": "a", "as-groups": ["b"]},
    {"exec": {**PLUGIN, "command": "echo", "args": [json.dumps({"status": {"token": TOKEN}})]}},
    {"auth-provider": {"name": "oidc", "config": {"id-token": jwt(86400)}}}], ids="+".join)
@pytest.mark.parametrize("source", ["server", "server without scheme", "host"])
def test_a_kubeconfigs_user_is_not_sent_in_clear(plain, tmp_path, warnings, user, source):
    (tmp_path / "token").write_text(TOKEN)
    server = {"server": plain.host, "host": "https://127.0.0.1:1"}.get(source, plain.host.removeprefix("http://"))
    api = {"kubeconfig": kubeconfig(tmp_path, server, user), "host": plain.host if source == "host" else None}
    with pytest.raises(ClusterFileError, match="system:anonymous"):
        read(**api)
    assert credentials_seen(plain) == []
    assert "has no TLS, so no credentials are sent" in warnings[0]
    with connected({**api, "timeout": 5}) as new_transport, pytest.raises(ApiError):
        new_transport().websocket("/exec", [], "v4.channel.k8s.io")
    assert (plain.requests[-1][0], credentials_seen(plain)) == ("/exec", [])


@pytest.mark.slow
@pytest.mark.parametrize("login", [{"api_key": TOKEN}, {"username": "a", "password": "b"}], ids="+".join)
def test_an_option_is_sent_in_clear_only_if_host_asks_for_it(plain, tmp_path, warnings, login):
    address = plain.host.removeprefix("http://")
    for api in ({"host": address}, {"kubeconfig": kubeconfig(tmp_path, address, {})}):
        with pytest.raises(ClusterFileError, match=f"https://{address}"):
            read(**api, **login)
    assert not plain.requests
    with pytest.raises(ClusterFileError, match="system:anonymous"):
        read(kubeconfig=kubeconfig(tmp_path, plain.host, {}), **login)
    with suppress(ClusterFileError):
        read(host=plain.host, **login)
    assert credentials_seen(plain) == ["Authorization"]
    assert "is sent in clear" in warnings[-1]


@pytest.mark.slow
def test_the_inventory_sends_no_token_in_clear(plain, tmp_path):
    kubeconfig(tmp_path, plain.host, {"token": TOKEN})
    (tmp_path / "c.nodenet.yml").write_text("plugin: metal.nodenet.cluster\nkubeconfig: config\n")
    (tmp_path / "play.yml").write_text("- hosts: nodes\n")
    run = drive(tmp_path, "play.yml", "--list-hosts", inventory="c.nodenet.yml")
    assert credentials_seen(plain) == []
    assert "no credentials are sent" in run.flat


def test_no_client_follows_a_redirect_away_from_tls(secure, plain, tmp_path):
    secure.errors[NODES], secure.headers["Location"] = 307, plain.host + NODES
    path = kubeconfig(tmp_path, secure.host, {"token": TOKEN, "as": "auditor"})
    with pytest.raises(ClusterFileError, match="redirects to a URL without TLS"):
        read(kubeconfig=path)
    with connected({"kubeconfig": path, "timeout": 5}) as new_transport, suppress(ApiError):
        new_transport().websocket(NODES, [], "v4.channel.k8s.io").shutdown()
    with pytest.raises(ApiError, match="307"):
        list(ApiClient(ApiAccess((secure.host,), str(tmp_path / "ca.crt"), str(tmp_path / "token"))).get(NODES, {}, 5))
    assert not plain.requests


# --- the choices of kubectl ---


def test_a_certificate_or_a_password_wins_over_a_plugin(secure, tmp_path):
    read(kubeconfig=kubeconfig(tmp_path, secure.host, {**CERTIFICATE, "exec": PLUGIN}))
    with pytest.raises(ClusterFileError, match="401"):
        read(kubeconfig=kubeconfig(tmp_path, secure.host, {"username": "a", "password": "b", "exec": PLUGIN}))


def test_a_server_name_can_end_with_a_dot(secure, tmp_path):
    read(kubeconfig=kubeconfig(tmp_path, secure.host, {"token": TOKEN}, **{"tls-server-name": "kubernetes."}))
    access = ApiAccess((secure.host,), str(tmp_path / "ca.crt"), str(tmp_path / "token"), server_name="kubernetes.")
    with closing(ApiClient(access)) as client:
        assert list(client.get(NODES, {}, 5))


# --- auth-provider: oidc ---


class IssuerHandler(BaseHTTPRequestHandler):
    """Accepts each refresh token once, and expects the client in the form."""

    def do_GET(self):
        self.answer(200, {"token_endpoint": self.server.endpoint})

    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        if "client_id" not in form:
            self.answer(401, {"error": "invalid_client"})
        elif form["refresh_token"] != f"refresh-{self.server.renewals}":
            self.answer(400, {"error": "invalid_grant", "error_description": f"{form['refresh_token']} is unknown"})
        else:
            self.server.renewals += 1
            self.answer(200, {"id_token": self.server.id_token, "refresh_token": f"refresh-{self.server.renewals}",
                              "access_token": "unused"})

    def answer(self, status, value):
        self.server.requests += 1
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def log_message(self, *_arguments):
        pass


@pytest.fixture
def issuer(context, tmp_path):
    with HTTPServer(("127.0.0.1", 0), IssuerHandler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        url = f"https://127.0.0.1:{server.server_port}"
        server.endpoint, server.renewals, server.requests, server.id_token = f"{url}/token", 0, 0, jwt(3600)
        server.config = {"idp-issuer-url": url, "client-id": "kubectl", "id-token": jwt(-60),
                         "refresh-token": "refresh-0", "idp-certificate-authority": str(tmp_path / "ca.crt")}
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield server
        server.shutdown()


def oidc_user(issuer, **changes):
    """Return a user. The API server of the tests accepts its certificate, whatever the token is."""
    return {**CERTIFICATE, "auth-provider": {"name": "oidc", "config": {**issuer.config, **changes}}}


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("dump", "load"), [(yaml.safe_dump, yaml.safe_load), (json.dumps, json.loads)])
@pytest.mark.parametrize("secret", [{}, {"client-secret": "a&b"}], ids=["public", "confidential"])
def test_new_tokens_are_saved_for_kubectl(secure, issuer, tmp_path, dump, load, secret):
    kubeconfig(tmp_path, secure.host, oidc_user(issuer, **secret), dump)
    real, link = tmp_path / "config", tmp_path / "link"
    real.chmod(0o640)
    link.symlink_to(real)
    (tmp_path / "first").write_text("current-context: c")
    expected = load(real.read_text())
    expected["users"][0]["user"]["auth-provider"]["config"].update(
        {"id-token": issuer.id_token, "refresh-token": "refresh-1"})
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda _run: read(kubeconfig=f"{tmp_path}/first:{link}"), range(6)))
    assert (issuer.renewals, secure.request_headers["Authorization"]) == (1, f"Bearer {issuer.id_token}")
    assert (load(real.read_text()), link.is_symlink(), real.stat().st_mode & 0o777) == (expected, True, 0o640)


def test_a_refresh_token_is_not_used_if_the_next_one_cannot_be_saved(secure, issuer, tmp_path):
    kubeconfig(tmp_path, secure.host, {"auth-provider": oidc_user(issuer)["auth-provider"]})
    with pytest.raises(ClusterFileError, match="no file in which a new one can be saved. Log in first"):
        read(kubeconfig=(tmp_path / "config").read_text())
    assert issuer.requests == 0


def test_the_issuer_is_verified_even_if_the_api_server_is_not(secure, issuer, tmp_path, monkeypatch):
    monkeypatch.setenv("K8S_AUTH_VERIFY_SSL", "false")
    del issuer.config["idp-certificate-authority"]
    with pytest.raises(ClusterFileError, match="idp-certificate-authority: .*certificate verify failed"):
        read(kubeconfig=kubeconfig(tmp_path, secure.host, oidc_user(issuer)))
    assert issuer.requests == 0


def test_an_issuer_needs_tls(secure, plain, issuer, tmp_path):
    issuer.endpoint = f"{plain.host}/token"
    for changes in ({}, {"idp-issuer-url": plain.host}):
        with pytest.raises(ClusterFileError, match="does not begin with https://"):
            read(kubeconfig=kubeconfig(tmp_path, secure.host, oidc_user(issuer, **changes)))


def test_a_refusal_of_the_issuer_shows_no_token(secure, issuer, tmp_path):
    with pytest.raises(ClusterFileError, match=r"400 invalid_grant \*\*\* is unknown"):
        read(kubeconfig=kubeconfig(tmp_path, secure.host, oidc_user(issuer, **{"refresh-token": "used"})))


@pytest.mark.slow
def test_the_playbook_follow_gives_kubernetes_core_a_token_and_tls(secure, issuer, tmp_path):
    path = kubeconfig(tmp_path, secure.host, oidc_user(issuer))
    (tmp_path / "action_plugins").symlink_to(TOP / "playbooks/action_plugins")
    (tmp_path / "play.yml").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": [
        {"nodenet_kubeconfig": {"kubeconfig": path, "context": ""}, "register": "read"},
        {"ansible.builtin.assert": {"that": [
            f"read.options.host == '{secure.host}'",
            "'refresh-token' not in lookup('ansible.builtin.file', read.options.kubeconfig)"]}}]}]))
    drive(tmp_path, "play.yml", inventory="localhost,", environment={"K8S_AUTH_HOST": "http://127.0.0.1:1"}).ok()
    assert "refresh-1" in (tmp_path / "config").read_text()
