# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Combines the options of ``api`` with the environment and the kubeconfig, as kubectl combines its flags with them.

The client in the package kubernetes overwrites options when it renews a token, never renews a certificate, and has
other rules for proxies than kubectl and than its own WebSockets. So it is used only for an ``auth-provider`` other than
``oidc``. ``tests/live/test_api_access.py`` compares our choices with kubectl's.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

from ....module_utils.cluster.api_client import is_url, without_credentials
from ....module_utils.cluster.file import ClusterFileError
from .kubeconfig import KubeContext, read_context, split_paths

#: Options that replace a kubeconfig, together with ``host``.
_COMPLETE = (("api_key",), ("username", "password"), ("client_cert", "client_key"))
#: kubernetes.core also reads these options from variables with another name.
_OTHER_NAMES = {"client_cert": "cert_file", "client_key": "key_file", "ca_cert": "ssl_ca_cert",
                "validate_certs": "verify_ssl"}
#: The field of a kubeconfig that an option replaces.
_FILES = {"ca_cert": "certificate-authority", "client_cert": "client-certificate", "client_key": "client-key"}
#: The options that become the header ``Authorization``.
_LOGIN = ("api_key", "username", "password")
_SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"


class ApiOptions:
    """An option wins over its variable ``K8S_AUTH_NAME``, and that wins over the kubeconfig.

    The kubeconfig is read once, so a later change of its current context does not lead to another cluster. Without
    TLS, the context has no user, so nothing can send its credentials. All methods raise ``ClusterFileError``.
    """

    def __init__(self, api: Mapping[str, Any]) -> None:
        self._api = api
        self.context = self._read_context()
        self.server = self._server()
        self._has_tls = urlsplit(self.server).scheme == "https"
        #: What the user must know about credentials and a server without TLS; empty if there is nothing.
        self.warning = ""
        if not self._has_tls:
            self.warning = self._warning_without_tls()
            self.context = self.context._replace(user={})

    def get(self, name: str) -> Any:
        """Return an option or its variable; None if neither is set."""
        variables = (os.environ.get(f"K8S_AUTH_{word.upper()}") for word in (name, _OTHER_NAMES.get(name, name)))
        return next((value for value in (self._api.get(name), *variables) if value not in (None, "")), None)

    def login(self, name: str) -> str:
        """Return ``api_key``, ``username`` or ``password``. Without TLS, only if ``host`` asks for ``http://``."""
        is_allowed = self._has_tls or str(self.get("host")).strip().lower().startswith("http://")
        return str(self.get(name) or "") if is_allowed else ""

    def content(self, option: str) -> str:
        """Return the certificate or key of an option, or else that of the kubeconfig."""
        if not self.get(option):
            return self.context.content(_FILES[option])
        try:
            content = Path(self.get(option)).expanduser().read_text(encoding="utf-8", errors="replace")
        except OSError as error:
            # The value can be a key instead of its path.
            raise ClusterFileError(f"api.{option}: the file cannot be read: {error.strerror}") from None
        if not content:
            raise ClusterFileError(f"api.{option}: the file is empty")
        return content

    @property
    def verifies_server(self) -> bool:
        """Whether the certificate of the server is verified."""
        if self.get("validate_certs") is None:
            # As with kubectl, an authority in the options replaces both fields of the kubeconfig.
            return bool(self.get("ca_cert")) or self.context.cluster.get("insecure-skip-tls-verify") is not True
        return str(self.get("validate_certs")).lower() not in ("0", "false", "no")

    def impersonation(self) -> list[tuple[str, str]]:
        """Return the headers with which a request acts as another user."""
        user = self.context.user
        groups = self.get("impersonate_groups") or user.get("as-groups") or []
        if isinstance(groups, str):
            groups = groups.split(",")
        headers = [("User", self.get("impersonate_user") or user.get("as")), ("Uid", user.get("as-uid"))]
        headers += [("Group", group) for group in groups]
        for key, values in (user.get("as-user-extra") or {}).items():
            headers += [(f"Extra-{quote(key, safe='')}", value) for value in values]
        return [(f"Impersonate-{name}", str(value)) for name, value in headers if value]

    def _warning_without_tls(self) -> str:
        problem = f"api: {without_credentials(self.server)} has no TLS"
        if self.login("api_key") or (self.login("username") and self.login("password")):
            return f"{problem}, so {'api_key' if self.login('api_key') else 'password'} is sent in clear. Use https://"
        if self.context.user or any(map(self.get, _LOGIN)):
            return f"{problem}, so no credentials are sent, and the kubeconfig's user is ignored. Use https://"
        return ""

    def _read_context(self) -> KubeContext:
        empty = KubeContext("", "", {}, "", {})
        if self.get("host") and any(all(map(self.get, names)) for names in _COMPLETE):
            return empty
        source = self.get("kubeconfig") or os.environ.get("KUBECONFIG") or "~/.kube/config"
        if self.get("kubeconfig") or self.get("context") or any(map(os.path.exists, split_paths(source))):
            return read_context(source, self.get("context") or "")
        if context := _context_of_pod():
            return context
        if self.get("host"):
            return empty
        raise ClusterFileError(f"api: the kubeconfig {source} does not exist. Set kubeconfig, KUBECONFIG or host")

    def _server(self) -> str:
        url = str(self.get("host") or self.context.cluster.get("server") or "").strip().rstrip("/")
        if "://" not in url:
            has_tls = not self.verifies_server or any(map(self.get, _LOGIN)) or any(map(self.content, _FILES))
            url = f"{'https' if has_tls else 'http'}://{url}"
        if not is_url(url, ("https", "http")):
            subject = "api.host" if self.get("host") else f"kubeconfig {self.context.title}: server"
            raise ClusterFileError(f"{subject} is not a URL such as https://192.0.2.1:6443")
        return url


def _context_of_pod() -> KubeContext | None:
    """Return the service account of the pod in which Ansible runs, if it does."""
    host, port = os.environ.get("KUBERNETES_SERVICE_HOST"), os.environ.get("KUBERNETES_SERVICE_PORT")
    if not (host and port and os.path.exists(f"{_SERVICE_ACCOUNT}/token")):
        return None
    cluster = {"server": f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}",
               "certificate-authority": f"{_SERVICE_ACCOUNT}/ca.crt"}
    namespace = ""
    with suppress(OSError, ValueError):
        namespace = Path(_SERVICE_ACCOUNT, "namespace").read_text(encoding="utf-8").strip()
    return KubeContext(_SERVICE_ACCOUNT, "", cluster, "", {"tokenFile": f"{_SERVICE_ACCOUNT}/token"}, "", namespace)
