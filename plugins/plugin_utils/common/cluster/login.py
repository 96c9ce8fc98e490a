# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The credentials for the API server. They are renewed when they expire, and when the server refuses them."""

from __future__ import annotations

import base64
import math
import re
import tempfile
import threading
import time
from functools import cached_property
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from .api_options import ApiOptions
from .connector import Credentials
from .credential_plugin import run_plugin
from .kubeconfig import checked_token
from .oidc import id_token, uses_oidc
from .time_limit import call_within

#: The fields of an auth-provider that no message may show.
_PROVIDER_SECRETS = ("id-token", "refresh-token", "client-secret")


class Login:
    """Keeps the current credentials for several threads. ``seconds``: the limit for one login."""

    def __init__(self, options: ApiOptions, seconds: float) -> None:
        self._options, self._seconds = options, seconds
        self._lock = threading.Lock()
        self._credentials: Credentials | None = None
        #: When the last login has ended, and why it failed if it did.
        self._ended_at, self._problem = -math.inf, ""
        self._secrets: set[str] = set()

    def credentials(self, refused: Credentials | None = None) -> Credentials:
        """Return credentials, after a new login if those in use have expired or are ``refused``.

        Raises ``ClusterFileError``.
        """
        asked_at = time.monotonic()
        with self._lock:
            current = self._credentials
            is_due = current is None or current is refused or current.expires <= time.time()
            # Threads that have waited for a login share its result, also a failure.
            if is_due and self._ended_at <= asked_at:
                try:
                    self._credentials = self._log_in()
                    self._secrets.add(self._credentials.authorization.partition(" ")[2])
                except ClusterFileError as error:
                    self._credentials, self._problem = None, self.hide(str(error))
                self._ended_at = time.monotonic()
            if self._credentials is None:
                raise ClusterFileError(self._problem)
            return self._credentials

    def hide(self, text: str) -> str:
        """Return the message of a server or a library without credentials."""
        for secret in filter(None, tuple(self._secrets)):
            text = text.replace(secret, "***")
        return re.sub(r"(?<=://)[^\s/]*@", "", text)

    def _log_in(self) -> Credentials:
        """Use the first kind of credentials that exists, in the order of kubectl."""
        options, user = self._options, self._options.context.user
        certificate, key = options.content("client_cert"), options.content("client_key")
        if token := checked_token(options.login("api_key"), "api_key") or options.context.token():
            return Credentials(f"Bearer {token}", certificate, key)
        name, password = (options.login(word) or user.get(word) for word in ("username", "password"))
        if name and password:
            return Credentials(f"Basic {base64.b64encode(f'{name}:{password}'.encode()).decode()}", certificate, key)
        if user.get("exec") and not (certificate and key):
            return run_plugin(options, self._seconds)
        if uses_oidc(options.context):
            token, expires = id_token(options.context, self._seconds)
            return Credentials(f"Bearer {token}", certificate, key, expires)
        return Credentials(self._ask_provider() if user.get("auth-provider") else "", certificate, key)

    @cached_property
    def _provider_kubeconfig(self) -> dict[str, Any]:
        """The library writes renewed tokens into it, which the next renewal needs."""
        provider = self._options.context.user["auth-provider"]
        self._secrets.update(str(provider["config"].get(name) or "") for name in _PROVIDER_SECRETS)
        context = self._options.context._replace(user={"auth-provider": provider},
                                                 cluster={"server": self._options.server})
        return dict(context.options()["kubeconfig"])

    def _ask_provider(self) -> str:
        """Return the header for an auth-provider such as gcp, which the package kubernetes implements."""
        def ask() -> str:
            from kubernetes.client import Configuration
            from kubernetes.config import load_kube_config_from_dict

            configuration = Configuration()
            with tempfile.TemporaryDirectory(prefix="nodenet-") as folder:
                load_kube_config_from_dict(self._provider_kubeconfig, client_configuration=configuration,
                                           persist_config=False, temp_file_path=folder)
            return str(next(iter(configuration.api_key.values()), ""))

        subject = f"kubeconfig {self._options.context.title}: auth-provider"
        try:
            header = call_within(self._seconds, ask, f"no answer within {self._seconds:g} seconds")
        except Exception as error:  # The errors of its libraries have no common class.
            raise ClusterFileError(f"{subject}: {error}. Log in first, for example with kubectl") from None
        return checked_token(header, f"{subject}: its token")
