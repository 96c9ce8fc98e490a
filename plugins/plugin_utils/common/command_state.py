# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The present facts that the processes of one command share. What has happened in it is in the journal.

Ansible runs each task of each host in a process of its own. So each value is a file of JSON in ``run_folder``, which
is replaced as a whole, and a host never waits for another one.
"""

from __future__ import annotations

import hashlib
import json
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Generic, TypeVar

from .files import write_private
from .run_store import run_folder

_Value = TypeVar("_Value")


class _Field:
    """Has the files of one attribute of ``CommandState``."""

    def __set_name__(self, _owner: type, name: str) -> None:
        self._name = name

    @property
    def _folder(self) -> Path:
        return Path(run_folder(), f"nodenet-state-{self._name}")

    def _path(self, key: str) -> Path:
        return self._folder / f"{hashlib.sha256(key.encode(errors='replace')).hexdigest()}.json"

    def _write(self, key: str, value: Any) -> None:
        self._folder.mkdir(mode=0o700, exist_ok=True)
        write_private(str(self._path(key)), json.dumps({key: value}, default=str).encode())

    def _read(self, key: str | None = None) -> dict[str, Any]:
        """Return the value of a key, or else all values."""
        values: dict[str, Any] = {}
        for path in self._folder.glob("*.json") if key is None else [self._path(key)]:
            try:
                values.update(json.loads(path.read_bytes()))
            except FileNotFoundError:
                continue
        return values

    def clear(self) -> None:
        """Remove everything."""
        shutil.rmtree(self._folder, ignore_errors=True)


class SharedValue(_Field, Generic[_Value]):
    """One value for the whole command."""

    def set(self, value: _Value) -> None:
        """Replace it."""
        self._write("", value)

    def get(self) -> _Value | None:
        """Return it; None if it is not set."""
        return self._read("").get("")


class _Keyed(_Field):
    def discard(self, key: str) -> None:
        """Remove a key, if it is there."""
        self._path(key).unlink(missing_ok=True)

    def __contains__(self, key: str) -> bool:
        return self._path(key).exists()


class SharedHosts(_Keyed):
    """A set of hosts."""

    def add(self, host: str) -> None:
        """Add one."""
        self._write(host, None)

    def all(self) -> list[str]:
        """Return them, sorted."""
        return sorted(self._read())


class SharedTable(_Keyed, Generic[_Value]):
    """A value for each of some keys."""

    def set(self, key: str, value: _Value) -> None:
        """Replace the value of a key."""
        self._write(key, value)

    def get(self, key: str) -> _Value | None:
        """Return the value of a key; None if it has none."""
        return self._read(key).get(key)

    def all(self) -> dict[str, _Value]:
        """Return the values, sorted by key."""
        return dict(sorted(self._read().items()))


class CommandState:
    """All fields. The key of a table is a host, unless its comment names another one."""

    # ---- how Ansible reaches the hosts ----

    #: The command with which Ansible has last started Python for a module of the collection.
    used_python = SharedTable[str]()
    #: The socket of the resident process, or that it has refused a request.
    residents = SharedTable[str]()
    #: The message of a host that has exceeded its time limit in this play.
    timed_out = SharedTable[str]()
    #: For a task that waits long for a command at this moment: the host on which that command runs.
    waiting = SharedTable[str]()
    #: Start and length of the guard of a host that has written its rules, and has neither failed nor been confirmed.
    running_guards = SharedTable[Sequence[float]]()
    #: For all hosts: the fields of the ``Destination``, and whether the host is beyond the limit.
    destinations = SharedValue[Mapping[str, Sequence[Any]]]()

    # ---- which machine and which Node a host is ----

    #: The host name and the addresses of a host that the inventory alone does not identify.
    identities = SharedTable[Sequence[Any]]()
    #: See ``Machine.identity``.
    machine_identities = SharedTable[str]()
    #: The hosts that were left out because they are no Nodes, and whether some host is one.
    without_node = SharedHosts()
    has_node = SharedValue[bool]()

    # ---- the cluster files that the command has read ----

    cluster_files = SharedTable[str]()
    #: By checksum: the path, the packed versions of the objects, and the packed versions that a node stores.
    files_by_checksum = SharedTable[str]()
    object_versions = SharedTable[str]()
    object_stamps = SharedTable[str]()
    #: By checksum, for a listing of the API: the Services of which ``select`` has left out an object.
    deselected_services = SharedTable[Sequence[str]]()

    # ---- what the look at one host needs from the others ----

    #: The result of ``shown_by_host``.
    shown_by_hosts = SharedTable[Any]()
    #: The export of a host whose look has shown its addresses, and these as a ``HostShown``.
    shown_in_looks = SharedTable[Sequence[Any]]()
    #: By use and checksum: an export, and the addresses that the filters of some of its nodes have kept of each host.
    kept_hosts = SharedTable[Sequence[Any]]()
    #: The hosts for whose addresses a look waits, those that another host must ask, and those that were asked.
    awaited_hosts = SharedTable[Sequence[str]]()
    hosts_to_ask = SharedHosts()
    asked_hosts = SharedHosts()
    #: The fields of ``Offer`` in ``kube_proxy/detect/other_nodes.py``, and the hosts that should make one.
    offers = SharedTable[Mapping[str, Any]]()
    wanted_offers = SharedHosts()
    #: The fields of ``HostSources``, and by host and module the addresses that the user's own tasks give to pods.
    host_sources = SharedTable[Sequence[Any]]()
    task_sources = SharedTable[Sequence[str]]()
    #: By use of a role: the fields of ``FleetSources``. By use and step: the addresses of that step.
    fleet_sources = SharedTable[Sequence[Any]]()
    source_steps = SharedTable[Sequence[str]]()
    #: The name of the last use of a role in which a host has changed the source addresses of pods.
    moving_sources = SharedValue[str]()
    #: The fields of a ``Witness``.
    witnesses = SharedTable[Sequence[Any]]()

    # ---- reviews, writes and rollbacks ----

    #: Whether the command is in the log since Ansible has parsed its playbook.
    has_early_entry = SharedValue[bool]()
    #: The hosts on which a check enforces a plan, and so makes none.
    pinned_checks = SharedHosts()
    #: The value of the statistic with the plan.
    plan_statistic = SharedValue[str]()
    #: The errors of egress entries that a run leaves out.
    left_out_entries = SharedTable[str]()
    #: By host, module and families: the entries that the user's own tasks have written.
    task_entries = SharedTable[Sequence[str]]()
    #: The answer of a node about its runs, and the fields of the ``Choice`` that the rollback has made for it.
    runs_of_nodes = SharedTable[Mapping[str, Any]]()
    rollback_choices = SharedTable[Sequence[Any]]()

    # ---- audits ----

    #: The hosts whose floating IPs name pods, and the ``key`` of each ``Suspicion`` that a second look must confirm.
    with_mapped_pods = SharedHosts()
    pod_suspicions = SharedValue[Sequence[str]]()

    # ---- the output ----

    #: The notes of the steps.
    step_notes = SharedTable[Sequence[str]]()
    #: The hosts whose results are complete.
    finished = SharedHosts()
    #: By task and host: a result before Ansible has masked its secrets.
    unmasked_results = SharedTable[Mapping[str, Any]]()
    #: The report that ``playbooks/callback_plugins/nodenet_report.py`` will print.
    waiting_report = SharedValue[str]()


STATE = CommandState()
