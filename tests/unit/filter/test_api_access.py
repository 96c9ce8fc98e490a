# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filter that reads how to reach the API from a kubeconfig."""

from __future__ import annotations

import base64
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible.errors import AnsibleFilterError
from ansible_collections.metal.nodenet.plugins.filter._api_access import api_access

CLUSTER = {"server": "https://192.0.2.1:6443", "certificate-authority-data": base64.b64encode(b"CA").decode()}


def _write(folder: Path, cluster: dict[str, Any] | None = None, user: dict[str, Any] | None = None) -> str:
    path = folder / "config"
    path.write_text(yaml.safe_dump({
        "current-context": "one", "contexts": [{"name": "one", "context": {"cluster": "a", "user": "b"}}],
        "clusters": [{"name": "a", "cluster": {**CLUSTER, **(cluster or {})}}],
        "users": [{"name": "b", "user": {"token": "secret"} if user is None else user}]}))
    return str(path)


@pytest.mark.parametrize("user", [{"token": "admin"}, {"exec": {"command": "aws"}}, {"tokenFile": "absent"},
                                  {"client-certificate-data": "Q0VSVA==", "client-key-data": "S0VZ"}])
def test_nothing_of_the_user_is_returned(tmp_path: Path, user: dict[str, Any]) -> None:
    assert api_access(_write(tmp_path, user=user)) == {"server": CLUSTER["server"], "server_name": "", "ca": "CA"}


@pytest.mark.parametrize(("changes", "message"), [
    ({"cluster": {"insecure-skip-tls-verify": True}}, "always verify the server"),
    ({"cluster": {"server": "http://192.0.2.1"}}, "Use a URL with https://"),
    ({"cluster": {"certificate-authority-data": ""}}, "has no certificate-authority"),
])
def test_unusable_files_are_refused(tmp_path: Path, changes: dict[str, Any], message: str) -> None:
    with pytest.raises(AnsibleFilterError, match=message):
        api_access(_write(tmp_path, **changes))


def test_missing_files_and_contexts_are_named(tmp_path: Path) -> None:
    with pytest.raises(AnsibleFilterError, match="missing cannot be read"):
        api_access(str(tmp_path / "missing"))
    with pytest.raises(AnsibleFilterError, match="there is no context 'other'"):
        api_access(_write(tmp_path), "other")


@pytest.mark.parametrize("line", ['token: "hidden', "token: !!int hidden"])
def test_messages_have_no_credentials(tmp_path: Path, line: str) -> None:
    path = Path(_write(tmp_path))
    path.write_text(path.read_text().replace("token: secret", line))
    with pytest.raises(AnsibleFilterError) as caught:
        api_access(str(path))
    assert "hidden" not in f"{caught.value} {caught.value.__context__}"


def test_several_files_and_a_file_of_the_authority(tmp_path):
    (tmp_path / "ca.crt").write_text("FILE")
    (tmp_path / "later").write_text("current-context: other")
    path = _write(tmp_path, cluster={"certificate-authority-data": "", "certificate-authority": "ca.crt"})
    assert api_access(f"{path}:{tmp_path}/later")["ca"] == "FILE"
