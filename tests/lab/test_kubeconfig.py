# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With the same kubeconfigs, the collection and the real kubectl ask the same server as the same user."""

from __future__ import annotations

import json
import ssl
import subprocess

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api import read_api
from live.binaries import binary
from support.fakes.cluster_api import TOKEN, api_server
from support.generators.saved_forms import pack_files

HEADERS = ("Host", "Authorization", "Impersonate-User", "Impersonate-Group", "Proxy-Authorization")
LOGIN = {"apiVersion": "client.authentication.k8s.io/v1beta1", "kind": "ExecCredential", "status": {"token": TOKEN}}


def config(name, server, user, current=True, **cluster):
    return json.dumps({"apiVersion": "v1", "kind": "Config", "current-context": name if current else "",
                       "contexts": [{"name": name, "context": {"cluster": name, "user": "shared"}}],
                       "clusters": [{"name": name, "cluster": {"server": server, **cluster}}],
                       "users": [{"name": "shared", "user": user}]})


@pytest.fixture
def servers(tmp_path):
    """Two servers with TLS, and one without it that stands for a proxy."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key", "-out", "ca",
                    "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1"], cwd=tmp_path, check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "ca", tmp_path / "key")
    lists = {"/api/v1/nodes": ("v1", "Node", [])}
    with api_server(lists, context) as first, api_server(lists, context) as second, api_server(lists) as proxy:
        yield first, second, proxy


def last_requests(servers):
    found = [one.request_headers and [one.request_headers.get_all(name) for name in HEADERS] for one in servers]
    for one in servers:
        one.request_headers = None
    return found


@pytest.mark.parametrize("current", [True, False])
@pytest.mark.parametrize("user", [
    {"token": TOKEN}, {"tokenFile": "token"}, {"token": "old", "tokenFile": "token"},
    {"token": TOKEN, "as": "reader", "as-groups": ["a", "b"]},
    {"exec": {"apiVersion": LOGIN["apiVersion"], "command": "./login"}}], ids="+".join)
def test_several_files(servers, tmp_path, monkeypatch, user, current):
    trust = {"certificate-authority": "../ca"}
    pack_files(tmp_path, {"a/config": config("a", servers[0].host, user, current, **trust), "a/token": f"{TOKEN}\n",
                          "a/login": f"#!/bin/sh\necho '{json.dumps(LOGIN)}'\n", "empty": "",
                          "b/config": config("b", servers[1].host, {"token": "other"}, **trust)})
    (tmp_path / "a/login").chmod(0o755)
    monkeypatch.setenv("KUBECONFIG", ":".join(f"{tmp_path}/{one}" for one in ("no", "empty", "a/config", "b/config")))
    subprocess.run([binary("kubectl"), "get", "--raw", "/api/v1/nodes"], check=True)
    expected = last_requests(servers)
    assert read_api(["Node"], 500, 5, [])[0] == servers[not current].host
    assert last_requests(servers) == expected


def test_proxy_url(servers, tmp_path):
    path = tmp_path / "config"
    path.write_text(config("a", servers[0].host.replace("https", "http"), {},
                           **{"proxy-url": servers[2].host.replace("//", "//name:hidden@")}))
    subprocess.run([binary("kubectl"), "--kubeconfig", path, "get", "--raw", "/api/v1/nodes"], check=False)
    expected = last_requests(servers)
    with pytest.raises(ClusterFileError, match="system:anonymous") as caught:
        read_api(["Node"], 500, 5, [], kubeconfig=str(path))
    assert expected[2]
    assert last_requests(servers) == expected
    assert "hidden" not in str(caught.value)
