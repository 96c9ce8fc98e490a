# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads how to reach the API from a kubeconfig, for nodes, which have no YAML parser."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleFilterError
from ansible.utils.display import Display

from ..module_utils.cluster.api_client import without_credentials
from ..module_utils.cluster.file import ClusterFileError
from ..plugin_utils.common.cluster.kubeconfig import read_context


def api_access(path: str, context: str = "", token: str = "") -> dict[str, str]:
    """Return the server of a context in a kubeconfig, and the content of its certificates, key and token.

    ``path``: can be a list as in ``KUBECONFIG``.
    ``context``: by default the current one. ``token``: replaces all credentials of the context's user.
    Raises ``AnsibleFilterError``, whose message never quotes the file.
    """
    try:
        selected = read_context(path, context)
        user = {} if token else selected.user
        ca = selected.content("certificate-authority")
        certificate, key = ("", "") if token else map(selected.content, ("client-certificate", "client-key"))
        token = token or selected.token()
    except ClusterFileError as error:
        raise AnsibleFilterError(str(error)) from None
    file, cluster = selected.title, selected.cluster
    if user.get("as"):
        Display().warning(f"kubeconfig {file}: nodes do not impersonate ('as'), and get the rights of the user "
                          f"{selected.user_name}. The playbook metal.nodenet.follow gives them their own account")
    if cluster.get("proxy-url"):
        Display().warning(f"kubeconfig {file}: nodes do not use proxy-url, and connect directly to the API server")
    if cluster.get("insecure-skip-tls-verify") or not str(cluster.get("server")).startswith("https://"):
        raise AnsibleFilterError(f"kubeconfig {file}: cluster {selected.cluster_name}: nodes always verify the server. "
                                 "Use a URL with https:// and set certificate-authority")
    access = {
        "server": without_credentials(str(cluster["server"])),
        "server_name": str(cluster.get("tls-server-name") or ""),
        "ca": ca, "certificate": certificate, "key": key, "token": token,
    }
    if not access["ca"]:
        raise AnsibleFilterError(f"kubeconfig {file}: cluster {selected.cluster_name} has no certificate-authority")
    if not access["token"] and not (access["certificate"] and access["key"]):
        raise AnsibleFilterError(f"kubeconfig {file}: user {selected.user_name} has neither a token nor a client "
                                 "certificate. Nodes cannot run login programs: use a service account")
    return access


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Any]:
        """Return the filters by name."""
        return {"_api_access": api_access}
