# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin ``_follow_configuration``. It runs on the controller and does not connect to the host of the task."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

from ..filter._api_access import api_access
from ..module_utils.agent.follow.options import parse_options, split_address
from ..module_utils.cluster.api_client import without_credentials
from ..module_utils.cluster.api_error import ApiError
from ..module_utils.stored.format import StateError
from ..module_utils.stored.formats import FOLLOW_OPTIONS
from ..modules._follow_configuration import DOCUMENTATION
from ..plugin_utils.common.arguments import documented_arguments, validated_arguments
from ..plugin_utils.common.cluster.rights import write_rights
from ..plugin_utils.common.cluster.selection import IGNORED_BY_FOLLOW
from ..plugin_utils.common.terminal import escaping, show_warning
from ..plugin_utils.common.variables.settings import Variables

#: File names on the node, by their content.
_FILES = {"ca": "ca.crt", "token": "token"}
_ADDRESSES = ("healthz_bind_address", "metrics_bind_address")
_SETTINGS = ("min_sync_period", "sync_period", "max_service_loss_percent", "loss_confirmation_period",
             "conntrack_timeouts", "conntrack", *_ADDRESSES)
_SUBJECT = "role follow"
#: In check mode, the playbook follow passes this in place of a token that it has not created.
_FUTURE_TOKEN = "unset"
_NO_TOKEN = (f"{_SUBJECT}: follow_token is not set, and nodes never get the credentials of your kubeconfig. Set it to "
             "a token that can only read, or run the playbook metal.nodenet.follow, which creates one. Both replace "
             "the credentials that a node has")


class ActionModule(ActionBase):
    """Check the options and credentials of the role follow, and return the configuration of a node."""

    _requires_connection = False

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Return the module's result."""
        super().run(tmp, task_vars)
        arguments = validated_arguments(self, documented_arguments(DOCUMENTATION))
        options = json.loads(json.dumps(arguments))
        if not options["token"].strip():
            raise AnsibleActionFail(_NO_TOKEN)
        access = {**api_access(options["kubeconfig"], options["context"]), "token": options["token"]}
        content = configuration(options, access)
        _check(content)
        variables = Variables.of_task(self, task_vars)
        if variables.read("nodenet_select"):
            show_warning(IGNORED_BY_FOLLOW)
        is_future_token = self._task.check_mode and options["token"] == _FUTURE_TOKEN
        if options["check_credentials"] and not is_future_token:
            _warn_about_rights(access)
        return {"changed": False, "configuration": content, "files": _FILES}


def configuration(options: Mapping[str, Any], access: Mapping[str, str]) -> dict[str, Any]:
    """Return the content of configuration.json. It names the files with credentials, and contains none."""
    return FOLLOW_OPTIONS.stamp({
        "servers": [without_credentials(url) for url in options["servers"] or [access["server"]]],
        "server_name": access["server_name"], **{name: options[name] for name in _SETTINGS},
        **{f"{key}_file": f"{options['directory']}/{name}" for key, name in _FILES.items()},
        "certificate_file": "", "key_file": ""})


def _check(content: Mapping[str, Any]) -> None:
    try:
        parse_options(content, _SUBJECT)
    except StateError as error:
        raise AnsibleActionFail(str(error)) from None
    for name in filter(content.get, _ADDRESSES):
        try:
            split_address(content[name])
        except ValueError as error:
            raise AnsibleActionFail(f"{_SUBJECT}: {name}: {error}") from None


def _warn_about_rights(access: Mapping[str, str]) -> None:
    advice = "The playbook metal.nodenet.follow installs a token that can only read."
    try:
        rights = write_rights(access)
    except ApiError as error:
        if error.status == 401:
            raise AnsibleActionFail(f"{_SUBJECT}: the API server refuses the credentials in follow_token: {error}. "
                                    "The node keeps those that it has") from None
        show_warning(f"The rights of the credentials in follow_token could not be checked: {error}. {advice}")
        return
    if rights:
        show_warning("The credentials in follow_token CAN WRITE TO THE CLUSTER, for example: "
                     f"{', '.join(rights[:3])}. Every node gets them, so root on one node can do the same. {advice}")
