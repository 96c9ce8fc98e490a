# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Implements the auth-provider ``oidc`` of a kubeconfig.

Many issuers accept a refresh token only once. So new tokens are written to the kubeconfig, as kubectl does. The
package kubernetes would also talk to an issuer whose certificate it has not verified.
"""

from __future__ import annotations

import base64
import fcntl
import json
import os
import sys
import time
from collections.abc import Mapping
from typing import IO, Any
from urllib.parse import quote_plus, urlencode

import yaml

from ....module_utils.cluster.api_client import is_url, without_credentials
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.files.content import to_utf8
from ....module_utils.messages import one_line
from .api_options import ApiOptions
from .connector import Connector, Credentials
from .kubeconfig import KubeContext, checked_token
from .time_limit import call_within

#: A token is renewed so many seconds before it expires, because clocks differ.
_MARGIN = 10
_TEXT = "tag:yaml.org,2002:str"


class _IssuerOptions(ApiOptions):
    """How to reach an issuer. The options for the API server, such as ``validate_certs``, do not apply to it."""

    def __init__(self, url: str, config: Mapping[str, str]) -> None:
        self._cluster = {"server": url, **{name: config.get(f"idp-{name}", "") for name in (
            "certificate-authority", "certificate-authority-data")}}
        super().__init__({})

    def get(self, name: str) -> None:
        return None

    def _read_context(self) -> KubeContext:
        return KubeContext("(fields that begin with idp-)", "", self._cluster, "", {})


def uses_oidc(context: KubeContext) -> bool:
    """Return whether the user of a context logs in with this provider."""
    provider = context.user.get("auth-provider")
    return isinstance(provider, Mapping) and provider.get("name") == "oidc"


def id_token(context: KubeContext, seconds: float) -> tuple[str, float]:
    """Return a valid token, and when to renew it, in seconds since the epoch. Raises ``ClusterFileError``."""
    subject = f"kubeconfig {context.title}: auth-provider"
    try:
        token = str((context.user["auth-provider"].get("config") or {}).get("id-token") or "")
        if _renewal_time(token) <= time.time():
            token = call_within(seconds, lambda: _renew(context, seconds), f"no answer within {seconds:g} seconds")
    except Exception as error:  # Errors of files, TLS and the network have no common class.
        raise ClusterFileError(f"{subject}: {one_line(error)}. Log in first, for example with kubectl") from None
    return checked_token(token, f"{subject}: its token"), _renewal_time(token)


def _renewal_time(token: str) -> float:
    try:
        return float(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"]) - _MARGIN
    except (ValueError, LookupError, TypeError):
        return 0


def _renew(context: KubeContext, seconds: float) -> str:
    """Return a new token. The refresh token is used only if its successor can be saved."""
    if not os.access(context.user_file, os.W_OK) or not os.path.isfile(context.user_file):
        raise ValueError("id-token has expired, and the kubeconfig is no file in which a new one can be saved")
    # Without a buffer, each read sees what other programs have written.
    with open(context.user_file, "r+b", buffering=0) as file:
        # Another task, or kubectl, may have renewed the tokens since the kubeconfig was read.
        fcntl.flock(file, fcntl.LOCK_EX)
        config = {key.value: node.value for key, node in _read(file, context.user_name)[1].value
                  if isinstance(node, yaml.ScalarNode) and not node.tag.endswith(":null")}
        if _renewal_time(config.get("id-token", "")) > time.time():
            return str(config["id-token"])
        response = _refresh(config, seconds)
        tokens = {name.replace("_", "-"): str(response[name]) for name in ("id_token", "refresh_token")
                  if response.get(name)}
        _save(file, context.user_name, tokens)
    if "id-token" not in tokens:
        raise ValueError("the issuer has sent no id_token")
    return tokens["id-token"]


def _read(file: IO[bytes], user_name: str) -> tuple[Any, Any]:
    """Return the YAML nodes of a kubeconfig, and of the provider's ``config``. Nodes keep how values are written."""
    def child(mapping: Any, name: str) -> Any:
        return {key.value: node for key, node in mapping.value}[name]

    file.seek(0)
    try:
        document = yaml.compose(to_utf8(file.read()), yaml.SafeLoader)
        users = {child(entry, "name").value: entry for entry in reversed(child(document, "users").value)}
        return document, child(child(child(users[user_name], "user"), "auth-provider"), "config")
    except (yaml.YAMLError, ValueError, LookupError, TypeError, AttributeError):
        raise ValueError(f"the file has no auth-provider with a config for the user {user_name}") from None


def _save(file: IO[bytes], user_name: str, tokens: Mapping[str, str]) -> None:
    """Change the tokens in place, so that the file keeps its owner, its mode and its links."""
    document, config = _read(file, user_name)
    config.value = [(key, node) for key, node in config.value if key.value not in tokens]
    # With these quotes, a kubeconfig in JSON stays JSON.
    key_style = '"' if config.flow_style else None
    config.value += [(yaml.ScalarNode(_TEXT, name, style=key_style), yaml.ScalarNode(_TEXT, token, style='"'))
                     for name, token in tokens.items()]
    content = yaml.serialize(document, width=sys.maxsize, allow_unicode=True).encode()
    file.seek(0)
    # A full disk must fail before anything is overwritten.
    if (growth := len(content) - os.fstat(file.fileno()).st_size) > 0:
        file.seek(0, os.SEEK_END)
        if file.write(b"\n" * growth) < growth:
            raise ValueError("the disk has no space for the new tokens")
        file.seek(0)
    file.write(content)
    file.truncate()
    os.fsync(file.fileno())


def _refresh(config: Mapping[str, str], seconds: float) -> dict[str, Any]:
    """Return the issuer's response to the refresh token."""
    for name in ("refresh-token", "idp-issuer-url", "client-id"):
        if not config.get(name):
            raise ValueError(f"id-token has expired, and cannot be renewed without {name}")
    discovery = f"{config['idp-issuer-url'].rstrip('/')}/.well-known/openid-configuration"
    status, response = _request(discovery, config, seconds)
    if not (endpoint := response.get("token_endpoint")):
        raise ValueError(f"{without_credentials(discovery)} names no token_endpoint (status {status})")
    form = {"grant_type": "refresh_token", "refresh_token": config["refresh-token"]}
    client, secret = config["client-id"], config.get("client-secret", "")
    # An issuer expects the client either in a header or in the form. kubectl tries both, in this order.
    header = f"Basic {base64.b64encode(f'{quote_plus(client)}:{quote_plus(secret)}'.encode()).decode()}"
    status, response = _request(endpoint, config, seconds, form, header)
    if 400 <= status < 500:
        status, response = _request(endpoint, config, seconds, {**form, "client_id": client, "client_secret": secret})
    if status != 200:
        reason = f"{status} {response.get('error', '')} {response.get('error_description', '')}"
        for value in filter(None, (config["refresh-token"], secret)):
            reason = reason.replace(value, "***")
        raise ValueError(f"the issuer has refused the renewal: {reason}")
    return response


def _request(url: str, config: Mapping[str, str], seconds: float, form: Mapping[str, str] | None = None,
             authorization: str = "") -> tuple[int, dict[str, Any]]:
    """Return status and JSON object of a response. It follows no redirect, and repeats nothing."""
    if not is_url(url, ("https",)):
        raise ValueError(f"the issuer's URL {without_credentials(url)} does not begin with https://")
    connector, credentials = Connector(_IssuerOptions(url, config)), Credentials(authorization, "", "")
    headers = {**dict(connector.headers(credentials)), "Accept": "application/json",
               "Content-Type": "application/x-www-form-urlencoded"}
    body = form and urlencode({name: value for name, value in form.items() if value})
    with connector.pool(credentials) as pool:
        try:
            response = pool.request("POST" if form else "GET", url, body=body, headers=headers, timeout=seconds,
                                    retries=False, redirect=False)
        except Exception as error:  # Errors of TLS and the network have no common class.
            raise ValueError(f"cannot connect to the issuer {connector.server}. Check idp-issuer-url and "
                             f"idp-certificate-authority: {error}") from None
    try:
        return response.status, dict(json.loads(response.data))
    except (ValueError, TypeError):
        return response.status, {}
