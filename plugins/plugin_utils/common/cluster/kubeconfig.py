# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads kubeconfigs as kubectl does. No message quotes a file or the value of a credential."""

from __future__ import annotations

import base64
import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.files.content import InputError, read_text
from ....module_utils.messages import one_line, short_repr

_PATHS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")
#: The texts that restrict whom the client trusts, how it connects, and which rights it has.
_TEXTS = ("certificate-authority", "certificate-authority-data", "tls-server-name", "proxy-url", "as")


class _Loader(yaml.SafeLoader):
    """Reads the scalars ``=`` and ``<<`` as texts. They can be arguments of a credential plugin."""

    yaml_constructors = {**yaml.SafeLoader.yaml_constructors, **{
        f"tag:yaml.org,2002:{name}": yaml.SafeLoader.construct_yaml_str for name in ("value", "merge")}}


class KubeContext(NamedTuple):
    """The entries that a context names. Paths are absolute."""

    #: The files, for messages.
    title: str
    cluster_name: str
    cluster: dict[str, Any]
    user_name: str
    user: dict[str, Any]
    #: The file that has the user; empty if the kubeconfig was given as content.
    user_file: str = ""
    #: The namespace of objects that name none; empty for ``default``.
    namespace: str = ""

    def token(self) -> str:
        """Return the user's token; empty if there is none. Raises ``ClusterFileError``."""
        token = self.user.get("token") or ""
        try:
            token = read_text(self.user["tokenFile"]) if self.user.get("tokenFile") else token
        except InputError as error:
            if not token:
                raise ClusterFileError(f"kubeconfig {self.title}: the file in tokenFile {error}") from None
        return checked_token(token, f"kubeconfig {self.title}: the token of user {one_line(self.user_name)}")

    def content(self, field: str) -> str:
        """Return a certificate or key, from the kubeconfig or its own file. Raises ``ClusterFileError``."""
        entry = self.cluster if field == "certificate-authority" else self.user
        data, path = entry.get(f"{field}-data"), entry.get(field, "")
        if not data and not path:
            return ""
        try:
            if content := base64.b64decode(data).decode() if data else Path(path).read_text(encoding="utf-8"):
                return content
            problem = f"{field}-data is not a string in Base64" if data else f"the file in {field} is empty"
        except OSError as error:
            # The value can be a key instead of its path.
            problem = f"the file in {field} cannot be read: {error.strerror}"
        except (ValueError, TypeError):
            problem = f"{field}-data is not a string in Base64" if data else f"{field} is not the path of a text file"
        raise ClusterFileError(f"kubeconfig {self.title}: {problem}")

    def options(self) -> dict[str, Any]:
        """Return the options of kubernetes.core. Its client merges files in another way, and ignores some fields."""
        for entry in (self.cluster, self.user):
            for field in _PATHS[:3]:
                # The client's message would show the value, which can be a key instead of its path.
                if entry.get(field) and not entry.get(f"{field}-data") and not os.path.isfile(entry[field]):
                    raise ClusterFileError(f"kubeconfig {self.title}: the file in {field} does not exist")
        user = {key: value for key, value in {**self.user, "token": self.token(), "tokenFile": ""}.items() if value}
        if user.get("client-key") or user.get("client-key-data"):
            user.pop("exec", None)
        cluster = dict(self.cluster)
        if cluster.get("tls-server-name"):
            cluster["tls-server-name"] = str(cluster["tls-server-name"]).removesuffix(".")
        found = {"impersonate_user": user.get("as"), "impersonate_groups": user.get("as-groups"),
                 "proxy": self.cluster.get("proxy-url"), "context": "selected", "kubeconfig": {
                     "current-context": "selected", "users": [{"name": "selected", "user": user}],
                     "contexts": [{"name": "selected", "context": {"cluster": "selected", "user": "selected"}}],
                     "clusters": [{"name": "selected", "cluster": cluster}]}}
        return {name: value for name, value in found.items() if value}


def split_paths(text: str) -> list[str]:
    """Return the paths in a value such as that of ``KUBECONFIG``."""
    paths = [text] if os.path.exists(os.path.expanduser(text)) else text.split(os.pathsep)
    return [os.path.expanduser(one) for one in dict.fromkeys(paths) if one]


def read_context(source: str | Mapping[str, Any], name: str = "") -> KubeContext:
    """Return a context of files or of a parsed kubeconfig; by default the current one. Raises ``ClusterFileError``.

    The first file that has a current context, or an entry of a name, wins.
    """
    title = source if isinstance(source, str) and "\n" not in source and "{" not in source else "(given as content)"
    entries: dict[tuple[str, str], dict[str, Any]] = {}
    files: dict[tuple[str, str], str] = {}
    try:
        for path, config in _configs(source, title):
            folder = os.path.dirname(path)
            name = name or config.get("current-context") or ""
            for kind in ("context", "cluster", "user"):
                for entry in config.get(f"{kind}s") or ():
                    entries.setdefault((kind, entry["name"]), _with_absolute_paths(entry.get(kind) or {}, folder))
                    files.setdefault((kind, entry["name"]), path and os.path.abspath(path))
        context = entries.get(("context", name), {})
        cluster, user, namespace = (str(context.get(kind) or "") for kind in ("cluster", "user", "namespace"))
    except (KeyError, TypeError, AttributeError):
        raise ClusterFileError(f"kubeconfig {title} is not valid. Check it with: kubectl config view") from None
    for key in (("context", name), ("cluster", cluster)):
        if key not in entries:
            raise ClusterFileError(f"kubeconfig {title}: there is no {key[0]} {short_repr(key[1])}" if name else
                                   f"kubeconfig {title} has no current-context. Select a context")
    return _with_checked_types(KubeContext(title, cluster, entries["cluster", cluster], user,
                                           entries.get(("user", user), {}), files.get(("user", user), ""), namespace))


def _with_checked_types(context: KubeContext) -> KubeContext:
    """Return a context whose switches are booleans. A wrong type in a security setting raises ``ClusterFileError``.

    Otherwise the text ``false`` would switch a setting on, and a name that YAML reads as false would count as not set.
    """
    of_cluster = f"kubeconfig {context.title}: cluster {one_line(context.cluster_name)}"
    of_user = f"kubeconfig {context.title}: user {one_line(context.user_name)}"
    for subject, entry in ((of_cluster, context.cluster), (of_user, context.user)):
        for field in _TEXTS:
            if entry.get(field) not in (None, "") and not entry[field]:
                raise ClusterFileError(f"{subject}: {field}: {short_repr(entry[field])} is not a string")
    user = context.user
    if user.get("exec"):
        user = {**user, "exec": _with_switch(user["exec"], "provideClusterInfo", of_user)}
    return context._replace(cluster=_with_switch(context.cluster, "insecure-skip-tls-verify", of_cluster), user=user)


def _with_switch(entry: dict[str, Any], field: str, subject: str) -> dict[str, Any]:
    value = entry.get(field)
    if value is None or isinstance(value, bool):
        return entry
    # kubectl reads n as false, and PyYAML as a string.
    if value in ("n", "N"):
        return {**entry, field: False}
    # A longer value can be a credential in the wrong line.
    shown = short_repr(value) if len(str(value)) <= len("false") else "the value"
    raise ClusterFileError(f"{subject}: {field}: {shown} is not a boolean. Write true or false, without quotes")


def checked_token(token: object, subject: str) -> str:
    """Return a token that fits into a header. Raises ``ClusterFileError``."""
    text = str(token).strip()
    if not (text.isascii() and text.isprintable()):
        raise ClusterFileError(f"{subject} contains a line break or another character that HTTP does not allow")
    return text


def _configs(source: str | Mapping[str, Any], title: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yield path and content of each file. Like kubectl, this skips missing files in a list."""
    if not isinstance(source, str) or source != title:
        yield "", _parse(source, title) if isinstance(source, str) else source
        return
    paths = split_paths(source)
    for path in list(filter(os.path.exists, paths)) or paths:
        try:
            yield path, _parse(read_text(path), path)
        except InputError as error:
            raise ClusterFileError(f"kubeconfig {path} {error}") from None


def _parse(text: str, title: str) -> Any:
    try:
        return yaml.load(text, _Loader) or {}
    except (yaml.YAMLError, ValueError, KeyError, RecursionError) as error:
        # The parser's message shows the line. For an unclosed quote, the context is where it begins.
        mark = getattr(error, "context_mark", None) or getattr(error, "problem_mark", None)
    raise ClusterFileError(f"kubeconfig {title} cannot be read: it is not valid YAML"
                           + (f" at line {mark.line + 1}, column {mark.column + 1}" if mark else ""))


def _with_absolute_paths(entry: Mapping[str, Any], folder: str) -> dict[str, Any]:
    found: dict[str, Any] = {key: os.path.abspath(os.path.join(folder, value)) if key in _PATHS and value else value
                             for key, value in entry.items()}
    if "/" in (found.get("exec") or {}).get("command", ""):
        found["exec"] = {**found["exec"], "command": os.path.abspath(os.path.join(folder, found["exec"]["command"]))}
    return found
