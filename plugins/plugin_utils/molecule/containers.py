# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Creates and removes the containers of a user's scenario, and runs commands in them."""

from __future__ import annotations

import hashlib
import json
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import ansible.constants as C
from ansible.utils.display import Display

from ...module_utils.system.unit_texts import HEAL_TIMER
from ..common.cluster.reduce import reduce_files
from ..common.files import COLLECTION
from .checkout import Checkout, read_json
from .isolation import CONTAINER_FILES, write_json
from .kept_proxy import stand_in_command, stand_in_options
from .network import CLIENT_MARK, GATEWAY, GATEWAY_END, gateway_rules, port_of
from .plan import Plan

#: The gateway's routing table for packets of its client.
CLIENT_TABLE = 100
#: Its table for the addresses that only the node under test has. It comes first.
LED_TABLE = 101
#: Where a container has the package ``module_utils``.
_CODE = Path("/usr/local/lib/nodenet_utils")
_EXPORT = "/usr/local/lib/nodenet-export.json.gz"
_PREPARE_NODE = f"""
# Without sources, apt updates its cache without a network. With the stamp, Ansible reports no change for that.
rm -f /etc/apt/sources.list.d/*; : >/etc/apt/sources.list
mkdir -p /var/lib/apt/periodic; touch /var/lib/apt/periodic/update-success-stamp
until systemctl is-system-running | grep -qE 'running|degraded'; do sleep 0.2; done
# podman mounts these files, so a task could not replace them.
for file in /etc/hosts /etc/hostname /etc/resolv.conf; do
    if mountpoint -q $file; then cp $file /tmp/mounted; umount $file; cat /tmp/mounted >$file; chmod 644 $file; fi
done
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
        self._file = head.work / "created.json"

    @property
    def _state(self) -> dict[str, Any]:
        return read_json(self._file) or {}

    def name_of(self, node: str) -> str:
        """Return what podman calls a container."""
        return str(self._state["containers"][node])

    @property
    def content(self) -> str:
        """What was last written to them, as ``note`` got it; empty if nothing was."""
        return str(self._state.get("content", ""))

    def note(self, content: str) -> None:
        """Record for later steps what the containers have."""
        write_json(self._file, {**self._state, "content": content})

    def fit(self, plan: Plan) -> bool:
        """Return whether they exist with the hosts, addresses, stand-ins for kube-proxy and packages of a plan."""
        return self._state.get("layout") == self._layout(plan)

    def _layout(self, plan: Plan) -> list[Any]:
        packages = self._directory / "packages"
        return [[node.name for node in plan.nodes], plan.network, list(map(stand_in_options, plan.with_stand_in)),
                packages.read_text(encoding="utf-8") if packages.is_file() else ""]

    def create(self, plan: Plan) -> None:
        """Start and connect new containers."""
        head, work = self._head, self._head.work
        self.destroy()
        names = {GATEWAY: "gateway", **{node.name: port_of(position) for position, node in enumerate(plan.nodes)}}
        containers = {name: f"nodenet-{self._id}-{suffix}" for name, suffix in names.items()}
        # Linux limits a host name to 64 characters.
        hosts = {name[:64]: {"container": container, "container_init": name != GATEWAY}
                 for name, container in containers.items()}
        inventory = write_json(work / "containers.json", {"containers": {"hosts": hosts}})
        variables = write_json(work / "create.json", {
            "scenario_directory": str(self._directory), "checkout_id": self._id, "debian_release": self._release})
        head.run_playbook(["ansible-playbook", "-i", inventory, "-e", f"@{variables}",
                           str(CONTAINER_FILES / "create.yml")])
        write_json(self._file, {"containers": containers})
        self.connect(plan.network)
        self.run(GATEWAY, "nft", gateway_rules(plan.network[GATEWAY]))
        for version in GATEWAY_END:
            self.run(GATEWAY, "ip", f"-{version}", "rule", "add", "fwmark", str(CLIENT_MARK),
                     "table", str(CLIENT_TABLE))
            self.run(GATEWAY, "ip", f"-{version}", "rule", "add", "table", str(LED_TABLE))
        for node in plan.nodes:
            self.run(node.name, "timeout", "120", "sh", "-ec", _PREPARE_NODE)
            head.run(["podman", "cp", str((COLLECTION / "plugins/module_utils").resolve()),
                      f"{containers[node.name]}:{_CODE}"])
        write_json(self._file, {"containers": containers, "layout": self._layout(plan)})

    def connect(self, descriptions: Mapping[str, Mapping[str, Any]]) -> None:
        """Give some of them the network, and exactly the addresses of pods, that their descriptions have."""
        if network := [[name, self.name_of(name), description] for name, description in descriptions.items()]:
            self._head.run([sys.executable, str(CONTAINER_FILES / "files/network.py"),
                            write_json(self._head.work / "network.json", network)])

    def write_proxy_rules(self, stand_ins: Mapping[str, Mapping[str, Any]], action: str) -> None:
        """Do what kube-proxy does on the Nodes that keep it, each with its options.

        ``action``: see ``files/kube_proxy.py``.
        """
        head = self._head
        for node, options in stand_ins.items():
            export = reduce_files(head.settings.cluster, C.DEFAULT_LOCAL_TMP, Display().vv)
            container = self.name_of(node)
            head.run(["podman", "cp", export.path, f"{container}:{_EXPORT}"])
            head.run(["podman", "exec", f"--env=PYTHONPATH={_CODE.parent}", container,
                      *stand_in_command(options, _EXPORT, action)],
                     f"{node} has node_kube_nat: false, so its container needs kube-proxy's rules. They cannot be "
                     "written with the export and the variables kube_nat_*")

    def destroy(self) -> bool:
        """Remove them, also those of earlier settings. Return whether there were any."""
        self._file.unlink(missing_ok=True)
        names = self._head.run(["podman", "ps", "--all", "--quiet", f"--filter=label=metal.nodenet={self._id}"]).split()
        if names:
            self._head.run(["podman", "rm", "--force", "--time=0", *names])
        return bool(names)

    def run(self, node: str, *argv: str, stdin: str = "") -> str:
        """Run a command in a container, and return its output."""
        return self._head.run(["podman", "exec", *(["--interactive"] if stdin else []), self.name_of(node), *argv],
                              stdin=stdin)

    def ask(self, node: str, command: str, question: object = None) -> Any:
        """Return an answer of ``commands/in_container.py``."""
        return json.loads(self.run(node, "env", f"PYTHONPATH={_CODE.parent}", "python3", "-m",
                                   f"{_CODE.name}.commands.in_container", command,
                                   stdin=json.dumps(question) if question else ""))
