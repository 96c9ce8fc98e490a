# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Creates and removes the containers of a user's scenario, and runs commands in them."""

from __future__ import annotations

import hashlib
import json
import shutil
import sys
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TypeVar

from ansible.utils.display import Display

from ...module_utils.system.unit_texts import HEAL_TIMER
from ..common.cluster.reduce import reduce_files
from ..common.files import COLLECTION
from ..common.run_store import run_folder
from .checkout import TIME_LIMIT, Checkout, read_json
from .command_client import run_in_container
from .isolation import CONTAINER_FILES, write_json
from .kept_proxy import stand_in_command, stand_in_options
from .network import CLIENT_MARK, GATEWAY, GATEWAY_END, cni_rules, gateway_rules, port_of
from .plan import Plan
from .settings import ScenarioError

_T = TypeVar("_T")
#: The gateway's routing table for packets of its client.
CLIENT_TABLE = 100
#: Its table for the addresses that only the node under test has. It comes first.
LED_TABLE = 101
#: All containers have this directory in their PYTHONPATH, and share its compiled code.
_SHARED = "/usr/local/lib/nodenet"
#: What they call the package ``module_utils``, and the export.
_PACKAGE, _EXPORT = "nodenet_utils", "export.json.gz"
#: The CI jobs create this directory of the repository, and keep it between their runs.
_IMAGE_CACHE = ".nodenet-ci/image"
_SERVER = "/run/nodenet-commands"
_PREPARE_NODE = f"""
# Without sources, apt updates its cache without a network. With the stamp, Ansible reports no change for that.
rm -f /etc/apt/sources.list.d/*; : >/etc/apt/sources.list
mkdir -p /var/lib/apt/periodic; touch /var/lib/apt/periodic/update-success-stamp
until systemctl is-system-running | grep -qE 'running|degraded'; do sleep 0.2; done
# podman mounts these files, so a task could not replace them.
for file in /etc/hosts /etc/hostname /etc/resolv.conf; do
    if mountpoint -q $file; then cp $file /tmp/mounted; umount $file; cat /tmp/mounted >$file; chmod 644 $file; fi
done
# The node agent has no PYTHONPATH.
printf '%s\\n' {_SHARED} 'import compile_cache' >/usr/lib/python3/dist-packages/molecule.pth
# Healing would hide that the playbook flushes rules.
mkdir -p /run/systemd/system/{HEAL_TIMER}.d
printf '[Timer]\\nOnActiveSec=\\nOnActiveSec=1y\\n' >/run/systemd/system/{HEAL_TIMER}.d/molecule.conf
"""


class Containers:
    """The containers of one scenario, by the names of their Nodes. Methods raise ``ScenarioError``."""

    def __init__(self, head: Checkout, release: str) -> None:
        """``release``: that of Debian."""
        self._head, self._release, self._directory = head, release, head.scenario
        self._id = hashlib.sha256(bytes(self._directory)).hexdigest()[:8]
        self._file, self._shared = head.work / "created.json", head.work / "shared"

    @property
    def _state(self) -> dict[str, Any]:
        return read_json(self._file) or {}

    def server_of(self, node: str) -> str:
        """Return the socket at which a container takes commands."""
        return f"/proc/{self._state['pids'][node]}/root{_SERVER}"

    @property
    def content(self) -> str:
        """What was last written to them, as ``note`` got it; empty if nothing was."""
        return str(self._state.get("content", ""))

    def note(self, content: str) -> None:
        """Record for later steps what the containers have."""
        write_json(self._file, {**self._state, "content": content})

    def fit(self, plan: Plan) -> bool:
        """Return whether they exist with the hosts, addresses, stand-ins for kube-proxy and packages of a plan."""
        return self._state.get("layout") == self._layout(plan) and Path(self.server_of(GATEWAY)).exists()

    def retire(self) -> None:
        """Let them fit no plan, because a playbook has left something else than a fresh node has."""
        write_json(self._file, {**self._state, "layout": None})

    def _layout(self, plan: Plan) -> list[Any]:
        packages = self._directory / "packages"
        return [[node.name for node in plan.nodes], plan.network, list(map(stand_in_options, plan.with_stand_in)),
                packages.read_text(encoding="utf-8") if packages.is_file() else ""]

    def create(self, plan: Plan) -> None:
        """Start and connect new containers."""
        self.destroy()
        suffixes = {GATEWAY: "gateway", **{node.name: port_of(position) for position, node in enumerate(plan.nodes)}}
        names = {node: f"nodenet-{self._id}-{suffix}" for node, suffix in suffixes.items()}
        self._start(names)
        self.connect(plan.network)
        self.run(GATEWAY, "nft", gateway_rules(plan.network[GATEWAY]))
        for version in GATEWAY_END:
            self.run(GATEWAY, "ip", f"-{version}", "rule", "add", "fwmark", str(CLIENT_MARK),
                     "table", str(CLIENT_TABLE))
            self.run(GATEWAY, "ip", f"-{version}", "rule", "add", "table", str(LED_TABLE))
        on_each((node.name for node in plan.nodes), lambda node: self.run(
            node, "timeout", "120", "sh", "-ec", f"nft -f -\n{_PREPARE_NODE}", stdin=cni_rules(plan.network[node])))
        write_json(self._file, {**self._state, "layout": self._layout(plan)})

    def _start(self, names: Mapping[str, str]) -> None:
        """``names``: what podman calls each container."""
        head, without_bytecode = self._head, shutil.ignore_patterns("__pycache__")
        for source, target in ((COLLECTION / "plugins/module_utils", _PACKAGE), (CONTAINER_FILES / "site", "")):
            shutil.copytree(source, self._shared / target, ignore=without_bytecode, dirs_exist_ok=True)
        # Linux limits a host name to 64 characters.
        request = {"scenario": str(self._directory), "release": self._release, "label": self._id,
                   "containers": {node[:64]: [name, node != GATEWAY] for node, name in names.items()},
                   "volumes": [f"{self._shared}:{_SHARED}"]}
        cache = head.project / _IMAGE_CACHE
        head.run_shown(["timeout", "--verbose", str(TIME_LIMIT), sys.executable,
                        str(CONTAINER_FILES / "files/start.py"), json.dumps(request)],
                       {"NODENET_IMAGE_CACHE": str(cache)} if cache.is_dir() else {},
                       "the containers cannot be started")
        server = (CONTAINER_FILES / "files/commands.py").read_text(encoding="utf-8")
        on_each(names.values(), lambda name: head.run(
            ["podman", "exec", "--interactive", f"--env=PYTHONPATH={_SHARED}", name, "python3", "-", _SERVER],
            stdin=server))
        pids = head.run(["podman", "inspect", "--format={{.State.Pid}}", *names.values()]).split()
        write_json(self._file, {"containers": names, "pids": dict(zip(names, pids, strict=True))})

    def connect(self, descriptions: Mapping[str, Mapping[str, Any]]) -> None:
        """Give some of them the network, and exactly the addresses of pods, that their descriptions have."""
        if network := [[name, self._state["containers"][name], own] for name, own in descriptions.items()]:
            self._head.run([sys.executable, str(CONTAINER_FILES / "files/network.py"),
                            write_json(self._head.work / "network.json", network)])

    def write_proxy_rules(self, stand_ins: Mapping[str, Mapping[str, Any]]) -> None:
        """Do what kube-proxy does on the Nodes that keep it, each with its options."""
        if stand_ins:
            export = reduce_files(self._head.settings.cluster, run_folder(), Display().vv)
            shutil.copy(export.path, self._shared / _EXPORT)
        on_each(stand_ins, lambda node: self.run(
            node, *stand_in_command(stand_ins[node], f"{_SHARED}/{_EXPORT}"),
            problem=f"kube-proxy keeps the Services of {node}, so its container needs kube-proxy's rules. They cannot "
                    "be written with the export and the variables kube_nat_*"))

    def destroy(self) -> bool:
        """Remove them, also those of earlier settings. Return whether there were any."""
        self._file.unlink(missing_ok=True)
        names = self._head.run(["podman", "ps", "--all", "--quiet", f"--filter=label=metal.nodenet={self._id}"]).split()
        if names:
            self._head.run(["podman", "rm", "--force", "--time=0", *names])
        return bool(names)

    def run(self, node: str, *argv: str, stdin: str = "", problem: str = "") -> str:
        """Run a command in a container, and return its output. ``problem`` begins the message of a failure."""
        problem = problem or f"{' '.join(argv)} has failed on {node}"
        try:
            done = run_in_container(self.server_of(node), argv, stdin.encode(), TIME_LIMIT)
        except OSError as error:
            raise ScenarioError(f"{problem}: {error}") from None
        if done.returncode != 0:
            raise ScenarioError(f"{problem}:\n{(done.stdout + done.stderr).decode(errors='replace')}")
        return done.stdout.decode(errors="replace")

    def ask(self, node: str, command: str, question: object = None) -> Any:
        """Return an answer of ``commands/in_container.py``."""
        return json.loads(self.run(node, "python3", "-m", f"{_PACKAGE}.commands.in_container", command,
                                   stdin=json.dumps(question) if question else ""))


def on_each(names: Iterable[str], function: Callable[[str], _T]) -> dict[str, _T]:
    """Call a function for several containers at the same time, and return the result for each."""
    with ThreadPoolExecutor() as pool:
        futures = {name: pool.submit(function, name) for name in names}
    return {name: future.result() for name, future in futures.items()}
