# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads ``nodenet_access`` and the variables of its pods. All functions raise ``AnsibleActionFail``."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ....modules.cluster_snapshot import DOCUMENTATION
from ...common.arguments import documented_arguments
from ...common.variables.access import ACCESS, POD, Value
from ...common.variables.kubespray import kubespray_node_name
from ...common.variables.resolver import value_or_default
from ...common.variables.settings import Variables
from ...common.variables.variable_table import VARIABLES
from .model import Settings, Target

DEFAULT_IMAGE: str = VARIABLES["nodenet_pod_image"].default
DEFAULT_NAMESPACE: str = VARIABLES["nodenet_pod_namespace"].default
#: The default deadline in seconds, and what each host adds to it.
_DEADLINE, _DEADLINE_PER_HOST = 900, 5
_MAX_DEADLINE = 86400


def of_other_hosts(variables: Variables) -> Callable[[str], Value]:
    """Return a function that gives a task the variables of any host, with those that the play sets for all."""
    hostvars = variables.raw["hostvars"]
    own = hostvars[variables.raw["inventory_hostname"]]
    of_play = {name: value for name in (ACCESS, "nodenet_pod_image")
               if (value := variables.get(name)) != own.get(name)}

    def of_host(host: str) -> Value:
        values = hostvars[host]
        return lambda name: of_play[name] if name in of_play else values.get(name)

    return of_host


def target_of(value: Value, node: str = "") -> Target:
    """Return how to find the Node of a host, and the image of its pod. ``node``: its name, if that is known."""
    image = value_or_default("nodenet_pod_image", value("nodenet_pod_image"))
    given = node or value("kube_nat_node_name") or value("node_name") or kubespray_node_name(value)
    host = _plain(value("inventory_hostname")).lower()
    if given and _plain(given).lower() != host:
        return Target((_plain(given),), "", _plain(image))
    return Target((host, host.partition(".")[0]), _plain(value("ansible_host") or host), _plain(image))


def settings_of(variables: Variables) -> Settings:
    """Return what all pods of the play have in common."""
    namespace, deadline = (value_or_default(name, variables.get(name))
                           for name in ("nodenet_pod_namespace", "nodenet_pod_deadline"))
    if deadline is None:
        deadline = min(_DEADLINE + _DEADLINE_PER_HOST * len(variables.raw["ansible_play_hosts_all"]), _MAX_DEADLINE)
    return Settings(_plain(namespace), deadline)


def api_of(variables: Variables) -> dict[str, Any]:
    """Return the option ``api`` of ``cluster_snapshot``: that of the play's source, or else that of the inventory."""

    for source in map(variables.get, ("fleet_source", "nodenet_inventory_cluster")):
        if source and source.get("api") is not None:
            spec = {"api": documented_arguments(DOCUMENTATION)["api"]}
            checked = ArgumentSpecValidator(spec).validate({"api": source["api"]})
            if checked.error_messages:
                raise AnsibleActionFail(f"nodenet_cluster_api: {'; '.join(checked.error_messages)}")
            return dict(json.loads(json.dumps(checked.validated_parameters["api"], default=str)))
    raise AnsibleActionFail(f"{ACCESS}: {POD} needs the API of the cluster. Set nodenet_cluster_api, or use the "
                            "inventory plugin metal.nodenet.cluster with a kubeconfig")


def _plain(value: Any) -> str:
    """Return a text that another process can unpickle without Ansible's subclasses of ``str``."""
    return str(value).encode().decode()
