# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads how to reach the API from a kubeconfig, for nodes, which have no YAML parser."""

from __future__ import annotations

import base64
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import yaml
from ansible.errors import AnsibleFilterError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_client import without_credentials
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr


def api_access(path: str, context: str = "", token: str = "") -> dict[str, str]:
    """Return the server of a context in a kubeconfig, and the content of its certificates, key and token.

    ``context``: by default the current one. ``token``: replaces all credentials of the context's user.
    Raises ``AnsibleFilterError``, whose message never quotes the file.
    """
    file = Path(os.path.expanduser(path))
    try:
        config = _parse(file)
        name = context or config["current-context"]
        selected = _find(config, "context", name)
        cluster = _find(config, "cluster", selected["cluster"])
        user = {"token": token} if token else _find(config, "user", selected["user"])
    except (OSError, ValueError) as error:
        raise AnsibleFilterError(f"kubeconfig {file} cannot be read: {error}") from None
    except (KeyError, TypeError) as error:
        raise AnsibleFilterError(f"kubeconfig {file} is not valid: {error} is missing") from None
    if cluster.get("insecure-skip-tls-verify") or not str(cluster.get("server")).startswith("https://"):
        raise AnsibleFilterError(f"kubeconfig {file}: cluster {selected['cluster']}: nodes always verify the server. "
                                 "Use a URL with https:// and set certificate-authority")
    access = {
        "server": without_credentials(str(cluster["server"])),
        "server_name": str(cluster.get("tls-server-name") or ""),
        "ca": _content(file, cluster, "certificate-authority"),
        "certificate": _content(file, user, "client-certificate"), "key": _content(file, user, "client-key"),
        "token": str(user.get("token") or "") or _content(file, user, "tokenFile"),
    }
    if not access["ca"]:
        raise AnsibleFilterError(f"kubeconfig {file}: cluster {selected['cluster']} has no certificate-authority")
    if not access["token"] and not (access["certificate"] and access["key"]):
        raise AnsibleFilterError(f"kubeconfig {file}: user {selected['user']} has neither a token nor a client "
                                 "certificate. Nodes cannot run login programs: use a service account")
    return access


def _parse(file: Path) -> Any:
    try:
        return yaml.safe_load(file.read_bytes())
    except (yaml.YAMLError, ValueError, KeyError) as error:
        # The parser's message shows the line, which can have a credential.
        mark = getattr(error, "problem_mark", None)
    raise ValueError("it is not valid YAML" + (f" at line {mark.line + 1}" if mark else ""))


def _find(config: Mapping[str, Any], kind: str, name: str) -> dict[str, Any]:
    for entry in config[f"{kind}s"]:
        if entry["name"] == name:
            return dict(entry[kind])
    raise ValueError(f"there is no {kind} {short_repr(name)}")


def _content(kubeconfig: Path, entry: Mapping[str, Any], field: str) -> str:
    """Return the content of a file that is in the kubeconfig, or whose path is."""
    data, path = entry.get(f"{field}-data"), entry.get(field)
    try:
        if data:
            return base64.b64decode(data).decode()
        # A relative path starts at the kubeconfig.
        return (kubeconfig.parent / path).read_text(encoding="utf-8") if path else ""
    except OSError as error:
        # The value can be a key instead of its path.
        problem = f"the file in {field} cannot be read: {error.strerror}"
    except (ValueError, TypeError):
        problem = f"{field}-data is not a text in Base64" if data else f"{field} is not the path of a text file"
    raise AnsibleFilterError(f"kubeconfig {kubeconfig}: {problem}")


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Any]:
        """Return the filters by name."""
        return {"api_access": api_access}
