# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads how to reach the API from a kubeconfig, for nodes, which have no YAML parser."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleFilterError

from ..plugin_utils.common.terminal import show_warning


def api_access(path: str, context: str = "") -> dict[str, str]:
    """Return the server of a context in a kubeconfig, and its certificate authority. It has no credentials.

    ``path``: can be a list as in ``KUBECONFIG``. ``context``: by default the current one.
    Raises ``AnsibleFilterError``, whose message never quotes the file.
    """
    # Ansible imports all filters of the collection when it needs one.
    from ..module_utils.cluster.api_client import without_credentials
    from ..module_utils.cluster.file import ClusterFileError
    from ..plugin_utils.common.cluster.kubeconfig import read_context

    try:
        selected = read_context(path, context)
        ca = selected.content("certificate-authority")
    except ClusterFileError as error:
        raise AnsibleFilterError(str(error)) from None
    file, cluster = selected.title, selected.cluster
    if cluster.get("proxy-url"):
        show_warning(f"kubeconfig {file}: nodes do not use proxy-url, and connect directly to the API server")
    if cluster.get("insecure-skip-tls-verify") or not str(cluster.get("server")).startswith("https://"):
        raise AnsibleFilterError(f"kubeconfig {file}: cluster {selected.cluster_name}: nodes always verify the server. "
                                 "Use a URL with https:// and set certificate-authority")
    if not ca:
        raise AnsibleFilterError(f"kubeconfig {file}: cluster {selected.cluster_name} has no certificate-authority")
    return {"server": without_credentials(str(cluster["server"])),
            "server_name": str(cluster.get("tls-server-name") or ""), "ca": ca}


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Any]:
        """Return the filters by name."""
        return {"_api_access": api_access}
