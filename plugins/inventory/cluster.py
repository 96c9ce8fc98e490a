# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The inventory plugin ``metal.nodenet.cluster``."""

from __future__ import annotations

DOCUMENTATION = r"""
name: cluster
short_description: Use the nodes of a Kubernetes cluster as hosts
description:
  - Creates one host for each Node object of a cluster, with the name of the node. The objects come from the Kubernetes
    API or from a file.
  - The playbooks of this collection need no other inventory. They read the cluster from the same source, unless
    C(nodenet_cluster_file), C(nodenet_cluster_api) or C(nodenet_cluster_objects) is set.
  - A preview that gets C(nodenet_access=none) and C(nodenet_cluster_file) as extra variables needs no API. The hosts
    are then the nodes in that file, if it has any.
  - The name of the source file must end with C(.nodenet.yml) or C(.nodenet.yaml).
  - C(ansible_host) is the first InternalIP of the node, which can be an IPv4 or an IPv6 address. If a node has no valid
    InternalIP, a warning appears, and Ansible connects to the name of the node.
  - The variable C(nodenet_node) describes the node. The last example shows it. The variables that tell the roles of
    this collection the name of the node are set, too.
  - All hosts are in the group C(nodes). Other groups depend on the node. For example, C(role_control_plane) is for a
    role, C(zone_eu_1a) for a zone, C(node_ready) and C(node_not_ready) for the condition C(Ready), and C(kubelet_1_36)
    for the minor version of the kubelet. Characters that Ansible does not allow in group names are replaced by
    underscores.
  - A string in O(compose) is an expression. Any other value, such as V(false) or a number, is used as it is.
  - Names and labels in the cluster are never evaluated as templates.
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
extends_documentation_fragment:
  - constructed
  - inventory_cache
options:
  plugin:
    description: Must be V(metal.nodenet.cluster).
    type: str
    required: true
    choices: [metal.nodenet.cluster]
  cluster:
    description:
      - Paths of files, directories and archives with the objects of the cluster, such as the file of
        the playbook C(metal.nodenet.export). O(metal.nodenet.kube_nat_chains#module:cluster)
        describes the formats.
      - Relative paths start at the directory of the source file. The same applies to O(kubeconfig).
      - Cannot be used together with O(kubeconfig) and O(context).
      - A snapshot of M(metal.nodenet.cluster_snapshot) is such a file, too.
    type: list
    elements: str
  timeout:
    description:
      - Seconds to wait for the API server and for a credential plugin, as
        O(metal.nodenet.cluster_snapshot#module:api.timeout) describes. By default 60.
      - The playbooks use it, too, when they read the same cluster. Cannot be used together with O(cluster).
    type: int
    version_added: 0.3.0
  kubeconfig:
    description:
      - Path of a kubeconfig file for the Kubernetes API. Its user needs the right to list nodes.
      - By default, the environment variables E(K8S_AUTH_KUBECONFIG) and E(KUBECONFIG), or C(~/.kube/config).
    type: str
  context:
    description: Name of a context in the kubeconfig file. By default, its current context.
    type: str
requirements:
  - without O(cluster), the Python package kubernetes on the controller
seealso:
  - module: metal.nodenet.cluster_snapshot
"""

EXAMPLES = r"""
# cluster.nodenet.yml: the nodes of a cluster, from its API.
# ansible-playbook -i cluster.nodenet.yml metal.nodenet.verify
---
plugin: metal.nodenet.cluster
kubeconfig: ~/.kube/config
context: production

# The nodes in a file.
---
plugin: metal.nodenet.cluster
cluster: cluster.yml

# More groups and variables, and a cache.
---
plugin: metal.nodenet.cluster
compose:
  ansible_user: "'core' if 'example.com/flatcar' in nodenet_node.labels else 'admin'"
groups:
  workers: "'node-role.kubernetes.io/control-plane' not in nodenet_node.labels"
keyed_groups:
  - key: nodenet_node.labels['example.com/rack']
    prefix: rack
cache: true
cache_plugin: ansible.builtin.jsonfile
cache_connection: ~/.cache/nodenet

# The variable nodenet_node of a host.
---
nodenet_node:
  name: node-1
  labels:
    kubernetes.io/arch: amd64
    topology.kubernetes.io/zone: eu-1a
  kubelet_version: v1.36.2
  addresses:
    - {type: InternalIP, address: 192.0.2.11}
    - {type: Hostname, address: node-1}
  conditions:
    MemoryPressure: "False"
    Ready: "True"
"""

import json
import os
import shlex
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ansible.constants import LOCALHOST
from ansible.errors import AnsibleError, AnsibleParserError
from ansible.plugins.inventory import BaseInventoryPlugin, Cacheable, Constructable
from ansible.utils.path import unfrackpath

from ..module_utils.cluster.fields import ObjectError
from ..module_utils.cluster.file import ClusterFileError
from ..module_utils.cluster.kinds import missing_kinds
from ..module_utils.messages import one_line
from ..plugin_utils.common.bundles.saves import saved_nodes
from ..plugin_utils.common.cluster.api import read_api
from ..plugin_utils.common.cluster.cluster_source import cluster_source
from ..plugin_utils.common.cluster.kubeconfig import split_paths
from ..plugin_utils.common.cluster.nodes import describe_nodes, group_names, internal_ip
from ..plugin_utils.common.cluster.sources import load_cluster
from ..plugin_utils.common.report.host_ranges import compact_hosts
from ..plugin_utils.common.runtime.templating import as_text, typed_result
from ..plugin_utils.common.runtime.vault import use_vault_passwords
from ..plugin_utils.common.terminal import show_warning
from ..plugin_utils.common.variables.access import ACCESS, NO_ACCESS

#: The group of all nodes.
_GROUP = "nodes"
#: The variable from which the playbooks learn the source of the cluster.
_SOURCE = "nodenet_inventory_cluster"
#: Variables of the roles for the name of the node.
_NAMES = ("node_name", "kube_nat_node_name", "calico_nat_node_name")
#: Number of nodes in one response of the API.
_PAGE_SIZE = 500
#: Seconds to wait for a response.
_TIMEOUT = 60


class InventoryModule(BaseInventoryPlugin, Constructable, Cacheable):
    """Add the nodes of a cluster to the inventory."""

    NAME = "metal.nodenet.cluster"

    def verify_file(self, path: str) -> bool:
        """Return whether a file is a source file of this plugin."""
        return path.endswith((".nodenet.yml", ".nodenet.yaml")) and bool(super().verify_file(path))

    def parse(self, inventory: Any, loader: Any, path: str, cache: bool = True) -> None:
        """Read the source file and the nodes, and add hosts, groups and variables."""
        super().parse(inventory, loader, path, cache)
        use_vault_passwords(loader)
        config = self._read_config_data(path)
        try:
            self._check_options(config)
            if export := self._export_of_preview():
                self._add_nodes(*export)
            else:
                source = self._source(path)
                self._add_nodes(source, self._nodes(source, path, cache))
        except (ClusterFileError, ObjectError) as error:
            raise AnsibleParserError(str(error)) from None

    def _check_options(self, config: Mapping[str, Any]) -> None:
        unknown = sorted(set(config) - set(self.get_options()))
        if unknown:
            # Ansible ignores them. A misspelt context would select another cluster.
            raise ClusterFileError(f"{one_line(unknown[0])} is not an option of the inventory plugin {self.NAME}")

    def _export_of_preview(self) -> tuple[dict[str, Any], list[dict[str, Any]]] | None:
        """Return the source and the nodes that replace the API in a preview without access, such as a CI job's."""
        files = self._vars.get("nodenet_cluster_file")
        if self.get_option("cluster") or self._vars.get(ACCESS) != NO_ACCESS or not files:
            return None
        source = cluster_source({"file": self.templar.template(files)})
        items = _items_with_nodes(source["file"])
        return (source, describe_nodes(", ".join(source["file"]), items)) if items else None

    def _source(self, path: str) -> dict[str, Any]:
        """Return the option ``file`` or ``api`` of the module ``cluster_snapshot`` that reads the same cluster."""
        options = {name: str(self.get_option(name)) for name in ("kubeconfig", "context") if self.get_option(name)}
        if "kubeconfig" in options:
            options["kubeconfig"] = os.pathsep.join(_existing("kubeconfig", one, path)
                                                    for one in split_paths(options["kubeconfig"]))
        cluster = self.get_option("cluster")
        limits = {} if self.get_option("timeout") is None else {"timeout": int(self.get_option("timeout"))}
        if not cluster:
            return {"api": {**options, **limits}}
        if limits:
            raise ClusterFileError("cluster cannot be used together with timeout. Remove one of them")
        if options:
            raise ClusterFileError("cluster cannot be used together with kubeconfig and context. Remove one of them")
        return {"file": [_existing("cluster", str(one), path) for one in cluster]}

    def _nodes(self, source: dict[str, Any], path: str, use_cache: bool) -> list[dict[str, Any]]:
        """Return the nodes from the cache, or read them."""
        if not self.get_option("cache"):
            return _read_nodes(source)
        key = self.get_cache_key(path + json.dumps(source))
        if use_cache:
            with suppress(KeyError):
                return list(self.cache[key])
        self.cache[key] = nodes = _read_nodes(source)
        return nodes

    def _add_nodes(self, source: dict[str, Any], nodes: list[dict[str, Any]]) -> None:
        for node in nodes:
            if node["name"] in LOCALHOST or node["name"] in self.inventory.groups:
                raise ClusterFileError(f"Node {node['name']}: Ansible uses this name for the controller or a group. "
                                       "Write an inventory by hand, with another name for this host")
        self.inventory.add_group(_GROUP)
        if self.inventory.groups[_GROUP].vars.get(_SOURCE, source) != source:
            raise ClusterFileError("the inventory already has the nodes of another cluster. Use one inventory for each "
                                   "cluster")
        self.inventory.set_variable(_GROUP, _SOURCE, as_text(source))
        try:
            for node in nodes:
                self._add_node(node)
        except AnsibleError:
            # Ansible would continue with the hosts that exist already.
            for name in {node["name"] for node in nodes} & set(self.inventory.hosts):
                self.inventory.remove_host(self.inventory.hosts[name])
            raise
        without_ip = [node["name"] for node in nodes if not internal_ip(node)]
        if without_ip:
            show_warning(f"{compact_hosts(without_ip)}: no valid InternalIP, so ansible_host is not set, and "
                         "Ansible connects to the name of the node")

    def _add_node(self, node: dict[str, Any]) -> None:
        name = node["name"]
        self.inventory.add_host(name, group=_GROUP)
        variables = {"nodenet_node": node, **dict.fromkeys(_NAMES, name)}
        if internal_ip(node):
            variables["ansible_host"] = internal_ip(node)
        for variable, value in variables.items():
            self.inventory.set_variable(name, variable, as_text(value))
        for group in group_names(node):
            self.inventory.add_host(name, group=self.inventory.add_group(self._sanitize_group_name(group)))
        strict = self.get_option("strict")
        known = self.inventory.get_host(name).get_vars()
        for variable, value in self.get_option("compose").items():
            if isinstance(value, str):
                self._set_composite_vars({variable: value}, known, name, strict=strict)
            else:
                # Ansible drops a value that is no expression, such as false.
                self.inventory.set_variable(name, variable, value)
        self._add_host_to_composed_groups(self.get_option("groups"), {}, name, strict=strict)
        self._add_host_to_keyed_groups(self.get_option("keyed_groups"), {}, name, strict=strict)

    def _compose(self, template: str, variables: Mapping[str, Any], *args: Any, **kwargs: Any) -> Any:
        """Return the result of an expression in ``compose`` or ``keyed_groups``."""
        compose = super()._compose
        return typed_result(lambda expression: compose(expression, variables, *args, **kwargs), template)


def _existing(option: str, given: str, source_file: str) -> str:
    path = str(unfrackpath(given, follow=False, basedir=os.path.dirname(source_file)))
    if not os.path.exists(path):
        raise ClusterFileError(f"{option}: {path} does not exist")
    return path


def _items_with_nodes(paths: list[str]) -> list[Any]:
    """Return objects among which are the Nodes of some files; none if these have no Node."""
    items = load_cluster(paths)
    if missing_kinds(items, ["Node"]):
        # Some support bundles have only the files of a node.
        return [{"kind": "Node", "metadata": {"name": name}} for path in paths for name in saved_nodes(path)]
    return items


def _read_nodes(source: Mapping[str, Any]) -> list[dict[str, Any]]:
    if "file" in source:
        return describe_nodes(", ".join(source["file"]), _items_with_nodes(source["file"]))
    connection = dict(source["api"])
    timeout = connection.pop("timeout", _TIMEOUT)
    try:
        return describe_nodes(*read_api(["Node"], _PAGE_SIZE, timeout, [], **connection))
    except ClusterFileError as error:
        command = " ".join(["kubectl", *(f"--{name}={shlex.quote(value)}" for name, value in connection.items())])
        raise ClusterFileError(f"{error}. Check the access with: {command} get nodes") from None
