# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs Ansible with a user's inventory, so that it cannot reach the real nodes or the real cluster.

Ansible runs in a network namespace without any interface. That also stops inventory plugins, lookups and probes.
Sockets in the file system need no network, so ssh is replaced, and a user's tasks on localhost cannot connect at all.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import ansible.constants as C
import yaml

from ..change.judge.gate_variables import REFUSING
from ..change.report.containers import CONTAINER_GROUP
from ..common.cluster.yaml_documents import yaml_problem
from ..common.files import COLLECTION
from .ansible_cfg import configured_paths
from .settings import ScenarioError, Settings

CONTAINER_FILES = COLLECTION / "playbooks/molecule/containers"
_READ_VARIABLES = str(CONTAINER_FILES / "read_variables.yml")
_PLUGIN_FILES = (".nodenet.yml", ".nodenet.yaml")
#: Ansible's other variables of the environment could name the user's caches, logs and inventories.
_KEPT_ENVIRONMENT = ("ANSIBLE_VAULT_", "ANSIBLE_HOME", "ANSIBLE_FORCE_COLOR", "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH",
                     "ANSIBLE_HASH_BEHAVIOUR")
#: The settings that say where the repository has its code, each with its usual directory.
_SEARCH_PATHS = {"roles_path": "roles", **{name: name for name in (
    "library", "module_utils", "action_plugins", "filter_plugins", "lookup_plugins", "test_plugins", "vars_plugins")}}
_NO_TEST_TAGS = ("molecule-notest", "notest")
#: Variables of the user that describe real machines, or that protect real traffic. docs/molecule.md lists them.
_REPLACED: dict[str, Any] = {
    # Ansible decrypts these for each task, but a pull request does not get their vault password.
    **dict.fromkeys(("ansible_password", "ansible_ssh_pass", "ansible_become_password", "ansible_become_pass"), ""),
    # No variable of a play can select another connection, which could use an open SSH session to a real node.
    "ansible_connection": "{{ molecule_connection | default('podman_piped') }}",
    "ansible_python_interpreter": "{{ molecule_python | default('/usr/bin/python3') }}",
    "ansible_become": False, "ansible_shell_type": "sh", "ansible_shell_executable": "/bin/sh",
    "ansible_pipelining": True, "persistence_python": "", "prerequisites_install": False,
    "prerequisites_br_netfilter": False,
    "nodenet_cluster_api": None, "nodenet_cluster_objects": None,
    "nodenet_hosts": CONTAINER_GROUP, "nodenet_serial": "100%", "nodenet_plan": False,
    "nodenet_current_endpoints": False, "nodenet_probes": [], "nodenet_probe_tasks": False,
    "nodenet_commit_confirm": False, "nodenet_strict": False, "node_probe_expectations": False}
_WITH_EXPORT = {"kube_nat_cluster": "{{ node_cluster }}", "calico_nat_cluster": "{{ node_cluster }}",
                "kube_nat_remote_src": False, "calico_nat_remote_src": False}
#: Only the review has the user's values for these.
_OF_VERDICT = (*REFUSING, "nodenet_accept", "node_accept")


def environment(project: Path) -> dict[str, str]:
    """Return the environment for Ansible."""
    kept = {name: text for name, text in os.environ.items()
            if not name.startswith("ANSIBLE_") or name.startswith(_KEPT_ENVIRONMENT)}
    python_path = os.pathsep.join(filter(None, [kept.get("PYTHONPATH"), str(CONTAINER_FILES / "site")]))
    return {**kept, "PYTHONPATH": python_path, "PWD": str(project),
            "ANSIBLE_CONFIG": str(CONTAINER_FILES / "ansible.cfg"),
            "ANSIBLE_COLLECTIONS_PATH": os.pathsep.join(C.COLLECTIONS_PATHS)}


def repository_environment(project: Path, settings: Settings) -> dict[str, str]:
    """Return the variables with which Ansible runs the repository's playbook and roles. Raises ``ValueError``."""
    variables = {"ANSIBLE_GATHERING": "implicit"}
    if settings.playbook:
        # One playbook can serve inventories with different groups.
        variables["ANSIBLE_HOST_PATTERN_MISMATCH"] = "warning"
        variables["ANSIBLE_COLLECTIONS_PATH"] = os.pathsep.join(
            [str(Path(settings.playbook).with_name("collections")), *C.COLLECTIONS_PATHS])
    for key, usual in _SEARCH_PATHS.items():
        name = f"ANSIBLE_{key.upper()}"
        paths = [*os.environ.get(name, "").split(os.pathsep),
                 *configured_paths(project / "ansible.cfg", key, os.pathsep),
                 str(Path(settings.playbook).parent / usual), *getattr(C, _config_name(key))]
        variables[name] = os.pathsep.join(str(project / os.path.expanduser(os.path.expandvars(path)))
                                          for path in paths if path)
    return variables


def _config_name(key: str) -> str:
    """Return Ansible's name for a setting, whose value has the default paths."""
    names = {"roles_path": "roles", "library": "module"}
    return f"DEFAULT_{names.get(key, key.replace('plugins', 'plugin')).upper()}_PATH"


def converge_command(settings: Settings, work: Path, containers: Mapping[str, str], lists: Iterable[str],
                     skip_tags: Iterable[str] = ()) -> list[str]:
    """Return the command that writes the rules.

    ``lists``: the variables with expectations, which packets check. ``skip_tags``: those that Molecule has set.
    """
    variables: dict[str, Any] = {name: [] for name in (*lists, *_OF_VERDICT)}
    return _users_command(settings, work, containers, variables, skip_tags)


def review_command(settings: Settings, work: Path, containers: Mapping[str, str], accepted: Sequence[str],
                   skip_tags: Iterable[str]) -> list[str]:
    """Return the command that saves a review in ``work/nodenet``. ``accepted`` replaces ``nodenet_accept``."""
    # A pull request is expected to change the containers.
    *command, playbook = _users_command(settings, work, containers, {"nodenet_fail_on": []}, skip_tags)
    if accepted:
        names = ", ".join(f"!unsafe {json.dumps(name, ensure_ascii=False)}" for name in accepted)
        (work / "accepted.yml").write_text(f"nodenet_accept: [{names}]\n", encoding="utf-8")
        command.append(f"--extra-vars=@{work / 'accepted.yml'}")
    return [*command, "--check", "--diff", playbook]


def _users_command(settings: Settings, work: Path, containers: Mapping[str, str], variables: dict[str, Any],
                   skip_tags: Iterable[str]) -> list[str]:
    if not settings.playbook:
        return isolated_playbook("metal.nodenet.apply", settings, work, containers, variables)
    # The user's own tasks can pass this to a module. As an extra variable, it also replaces each source of the roles.
    if not settings.is_made_up:
        variables.update(node_cluster=settings.cluster)
    *command, playbook = isolated_playbook(settings.playbook, settings, work, containers, variables)
    return [*command, f"--limit={CONTAINER_GROUP}", *(f"--tags={tag}" for tag in settings.tags),
            *(f"--skip-tags={tag}" for tag in (*_NO_TEST_TAGS, *skip_tags, *settings.skip_tags)), playbook]


def write_json(path: Path, content: object) -> str:
    """Write a file, and return its path."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(content), encoding="utf-8")
    return str(path)


def isolated_playbook(playbook: str, settings: Settings, work: Path, containers: Mapping[str, str],
                      variables: Mapping[str, Any]) -> list[str]:
    """Return the command that runs a playbook with these extra variables. ``containers``: the server of each host."""
    folder = work / "isolated"
    shutil.rmtree(folder, ignore_errors=True)
    sources = [_with_export(Path(source), settings.cluster, folder / str(position))
               for position, source in enumerate(settings.inventory)]
    if settings.playbook and playbook != settings.playbook:
        sources.append(_variables_beside(Path(settings.playbook), folder / "playbook"))
    sources.append(write_json(folder / "hosts.json", {CONTAINER_GROUP: {"hosts": dict.fromkeys(containers)}}))
    controller = {"molecule_connection": "local_offline" if settings.playbook else "local",
                  "molecule_python": sys.executable}
    replaced = {**_REPLACED, **_WITH_EXPORT, "nodenet_cluster_file": settings.cluster}
    if settings.is_made_up:
        # Like the real nodes, the containers find their pods without any objects.
        replaced = {**_REPLACED, "nodenet_cluster_file": None}
    if playbook == _READ_VARIABLES:
        # Its only task runs on localhost and connects to nothing. It needs the real connections of the other hosts.
        controller["ansible_connection"] = replaced.pop("ansible_connection")
    for name in C.LOCALHOST:
        write_json(folder / f"host_vars/{name}.json", controller)
    for host, container in containers.items():
        write_json(folder / f"host_vars/{host}.json", {"podman_piped_server": container})
    extra = write_json(folder / "variables.json", {**replaced, "nodenet_dir": str(work / "nodenet"), **variables})
    return [str(CONTAINER_FILES / "files/offline.sh"), "ansible-playbook",
            *(f"--inventory={source}" for source in sources), f"--extra-vars=@{extra}", playbook]


def _variables_beside(playbook: Path, mirror: Path) -> str:
    """Return an inventory source without hosts that has the ``group_vars`` and ``host_vars`` of a playbook."""
    source = write_json(mirror / "hosts.json", {CONTAINER_GROUP: {"hosts": {}}})
    for name in ("group_vars", "host_vars"):
        if (playbook.parent / name).is_dir():
            (mirror / name).symlink_to(playbook.parent / name)
    return source


def _with_export(source: Path, cluster: Sequence[str], mirror: Path) -> str:
    """Return an inventory source, or a mirror of it in which the plugin metal.nodenet.cluster reads the export."""
    files = source.iterdir() if source.is_dir() else [source]
    plugin_files = [path for path in files if path.name.endswith(_PLUGIN_FILES)]
    if not plugin_files:
        return str(source)
    mirror.mkdir(parents=True)
    for path in plugin_files[0].parent.iterdir():
        if path in plugin_files:
            try:
                content = yaml.safe_load(path.read_text(encoding="utf-8"))
            except (ValueError, yaml.YAMLError) as error:
                raise ScenarioError(f"cannot read {path}: {yaml_problem(error)}") from None
            options = {name: option for name, option in content.items()
                       if name not in ("kubeconfig", "context") and not name.startswith("cache")}
            write_json(mirror / path.name, {**options, "cluster": list(cluster)})
        else:
            (mirror / path.name).symlink_to(path)
    return str(mirror if source.is_dir() else mirror / source.name)
