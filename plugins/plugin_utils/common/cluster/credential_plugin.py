# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the credential plugin of a kubeconfig.

The package kubernetes would let it hang, continue as an anonymous user if it fails, and never renew its certificate.
"""

from __future__ import annotations

import base64
import json
import math
import os
import subprocess
import tempfile
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.messages import printable
from ..runtime.processes import kill_with_descendants
from .api_options import ApiOptions
from .connector import Credentials
from .kubeconfig import checked_token

#: A message has so many characters from the end of the plugin's error output.
_SHOWN = 400


def run_plugin(options: ApiOptions, seconds: float) -> Credentials:
    """Run the plugin of the context's user. Raises ``ClusterFileError``."""
    try:
        plugin = options.context.user["exec"]
        is_interactive = os.isatty(0) and plugin.get("interactiveMode") != "Never"
        argv = [str(word) for word in (plugin["command"], *(plugin.get("args") or ()))]
        environment = {**os.environ, **{entry["name"]: str(entry["value"]) for entry in plugin.get("env") or ()},
                       "KUBERNETES_EXEC_INFO": _request(options, is_interactive)}
    except (KeyError, TypeError, AttributeError):
        raise ClusterFileError(f"kubeconfig {options.context.title}: exec needs apiVersion and command, and name and "
                               "value in each entry of env") from None
    subject = f"api: the credential plugin {argv[0]}"
    try:
        output = _output(argv, environment, is_interactive, seconds, subject)
    except OSError as error:
        hint = plugin.get("installHint") or "Install it, or correct the kubeconfig"
        raise ClusterFileError(f"{subject} cannot be started: {error.strerror}. {_short(str(hint))}") from None
    credential = _parse(output, subject)
    if not credential or not (credential.authorization or credential.key):
        raise ClusterFileError(f"{subject} has printed no ExecCredential with a token or a certificate")
    return credential


def _request(options: ApiOptions, is_interactive: bool) -> str:
    plugin, cluster = options.context.user["exec"], options.context.cluster
    spec: dict[str, Any] = {"interactive": is_interactive}
    if plugin.get("provideClusterInfo"):
        extensions = {entry["name"]: entry.get("extension") for entry in cluster.get("extensions") or ()}
        fields = {"server": options.server, "tls-server-name": cluster.get("tls-server-name"),
                  "insecure-skip-tls-verify": not options.verifies_server, "proxy-url": cluster.get("proxy-url"),
                  "certificate-authority-data": base64.b64encode(options.content("ca_cert").encode()).decode(),
                  "config": extensions.get("client.authentication.k8s.io/exec")}
        spec["cluster"] = {name: value for name, value in fields.items() if value}
    return json.dumps({"kind": "ExecCredential", "apiVersion": plugin["apiVersion"], "spec": spec}, default=str)


def _output(argv: list[str], environment: Mapping[str, str], is_interactive: bool, seconds: float,
            subject: str) -> bytes:
    # It stays in the process group of the task, so it can read from the terminal, and ends with a cancelled run.
    with tempfile.TemporaryFile() as errors, subprocess.Popen(
            argv, env=environment, stdin=None if is_interactive else subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=None if os.isatty(2) else errors) as process:
        try:
            output: bytes = process.communicate(timeout=seconds)[0]
            if not process.returncode:
                return output
            problem = f"has failed with exit code {process.returncode}. Log in first, for example with kubectl"
        except subprocess.TimeoutExpired:
            problem = (f"has not finished within {seconds:g} seconds. Log in first, for example with kubectl, or "
                       "increase the option timeout")
        finally:
            if process.returncode is None:
                kill_with_descendants([process.pid])
        errors.seek(0)
        message = _short(errors.read(1 << 20).decode(errors="replace"))
    raise ClusterFileError(f"{subject} {problem}" + (f". It printed: {message}" if message else ""))


def _parse(output: bytes, subject: str) -> Credentials | None:
    try:
        status = json.loads(output)["status"]
        end = status.get("expirationTimestamp")
        expires = datetime.fromisoformat(end).timestamp() if end else math.inf
    except (ValueError, KeyError, TypeError, AttributeError):
        return None
    token = checked_token(status.get("token") or "", f"{subject}: its token")
    return Credentials(token and f"Bearer {token}", str(status.get("clientCertificateData") or ""),
                       str(status.get("clientKeyData") or ""), expires)


def _short(text: str) -> str:
    return printable(" ".join(text.split())[-_SHOWN:])
