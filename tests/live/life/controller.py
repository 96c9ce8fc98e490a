# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The controller of a life: the repository of its operators, and their runs of ``ansible-playbook``."""

from __future__ import annotations

import json
import os
import shlex
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path

from live.life.settings import NULLABLE
from support.harness.ansible_cli import run_ansible
from support.harness.commits import cached_collections
from support.harness.playbooks import PlaybookRun

#: Keeps the guard armed until the test writes the probe's exit code.
_PROBE = 'touch "$0.probing"; until [ -s "$0.code" ]; do sleep 0.2; done; exit "$(cat "$0.code")"'
_LONGEST_RUN = 600
SYNC_PERIOD = 10
_COLLECTION = "ansible_collections/metal/nodenet"
_ROLE = {"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}
#: docs/losses.md, "Several plays and batches": a play that cannot look ahead needs this one before it.
_FIRST_PLAY = {"hosts": "nodes", "gather_facts": False,
               "tasks": [{"ansible.builtin.import_role": {"name": "metal.nodenet.node", "tasks_from": "review"}}]}
#: The host of the first of two plays, and the copy of the last review.
FIRST_HOST, PLAN = "node1", "reports/reviewed.json"
_PLAYBOOKS = {"site": [_ROLE], "serial": [_FIRST_PLAY, {**_ROLE, "serial": 1}],
              "two": [{**_ROLE, "hosts": FIRST_HOST}, {**_ROLE, "hosts": f"nodes:!{FIRST_HOST}"}],
              "guarded": [{"hosts": "nodes", "become": True, "roles": ["metal.nodenet.node"]}]}
#: What the inventory adds for the guarded play. No edit of a life breaks these connections.
_GUARDED = {"node_probe_expectations": True,
            "node_expect": [{"from": "nodes", "to": "default/rolling"}, {"from": "pods", "to": "nodes:80"}]}


class LifeController:
    def __init__(self, folder, log):
        self._top, self.folder, self._log, self.runs = folder, folder / "controller", log, 0
        #: The commit of the collection. Empty for this checkout.
        self.commit = ""
        self._release = None
        (self.folder / "reports").mkdir(parents=True)
        for name, plays in _PLAYBOOKS.items():
            (self.folder / f"{name}.yml").write_text(json.dumps(plays))
            pinned = [{**play, "vars": {"nodenet_plan": PLAN}} for play in plays]
            (self.folder / f"pinned-{name}.yml").write_text(json.dumps(pinned))
        self.variables = {
            "ansible_pipelining": True, "ansible_become": False, "node_cluster": "cluster.json",
            # With node_kube_nat, a write also stores its options beside a kube-proxy that is to stay.
            "node_kube_nat": True, "node_calico_nat": True, "node_prerequisites": False, "node_refuse": ["losses"],
            "nodenet_dir": str(self.folder / "reports"), "nodenet_serial": [1, "100%"],
            "kube_nat_localhost_nodeports": False, "calico_nat_host_ips": False,
            "nodenet_probes": [{"name": "the test", "retries": 0,
                                "command": ["sh", "-c", _PROBE, f"{folder}/{{{{ inventory_hostname }}}}"]}],
            # A step starts the healer's service, so that a replay has the same order of events.
            "persistence_heal_interval": 3600,
            "follow_kubeconfig": str(folder / "pki/kubeconfig"), "follow_token": "token-{{ inventory_hostname }}",
            "follow_check_credentials": False, "follow_sync_period": SYNC_PERIOD}

    def hand_over(self):
        """Become another controller, which has the repository and the reviews, but knows of no run."""
        old, self.folder = self.folder, self.folder.rename(f"{self.folder}-next")
        # Printed commands have the path of the inventory.
        old.symlink_to(self.folder)
        self.variables["nodenet_dir"] = str(self.folder / "reports")
        (self.folder / "reports/log.json").unlink(missing_ok=True)

    def install_next_release(self):
        """Replace the collection by a copy whose node agent has one more line."""
        installed = self._collections()
        source = installed / _COLLECTION if installed else Path(__file__).parents[3]
        self._release = self._top / f"release-{self.runs}"
        target = self._release / _COLLECTION
        for name in ("meta", "playbooks", "plugins", "roles"):
            shutil.copytree(source / name, target / name)
        shutil.copy(source / "galaxy.yml", target)
        with open(target / "plugins/module_utils/agent/follow/follow.py", "a", encoding="utf-8") as file:
            print(f"RELEASE = {self.runs}", file=file)

    def _collections(self):
        return self._release or (cached_collections(self.commit) if self.commit else "")

    def write_inventory(self, model, machines, playbook, **by_host):
        null = {NULLABLE[model.null]: None} if model.null else {}
        hosts = {host: {**machines[host].variables, **model.settings.variables(host), **null, **by_host.get(host, {})}
                 for host in model.members}
        variables = self.variables
        if playbook.endswith("guarded.yml"):
            variables = {**variables, **_GUARDED}
            # The role chooses its own batches.
            del variables["nodenet_serial"]
        (self.folder / "inventory.yml").write_text(json.dumps({"nodes": {"hosts": hosts, "vars": variables}}))

    def report(self, name):
        """Return the content of a JSON file in ``nodenet_dir``; None if it does not exist."""
        path = self.folder / "reports" / name
        return json.loads(path.read_text()) if path.exists() else None

    def run(self, command, meanwhile=None, probe=lambda _host: 0):
        """Run a command. ``meanwhile`` is called twice a second. ``probe`` returns the exit code for a host."""
        collections = self._collections()
        for path in self._top.glob("*.code"):
            path.unlink()
        start = time.monotonic()
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(run_ansible, *command, folder=self.folder, collections=str(collections))
            try:
                while not wait([running], 0.5).done:
                    assert time.monotonic() < start + _LONGEST_RUN, f"{shlex.join(command)} does not end"
                    if meanwhile:
                        meanwhile()
                    for path in sorted(self._top.glob("*.probing")):
                        path.unlink()
                        path.with_suffix(".code").write_text(str(probe(path.stem)))
            except BaseException:
                self.kill()
                raise
        done, self.runs = running.result(), self.runs + 1
        (self._top / f"run-{self.runs}.log").write_text(done.stdout + done.stderr)
        self._log(f"#   {shlex.join(command)}: exit {done.returncode} after {time.monotonic() - start:.0f} s, "
                  f"run-{self.runs}.log")
        return PlaybookRun(done.returncode, done.stdout, done.stderr)

    def kill(self):
        """Kill Ansible and its workers, which have sessions of their own."""
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                is_ansible = b"ansible-playbook" in (process / "cmdline").read_bytes()
                if is_ansible and (process / "cwd").readlink() == self.folder:
                    os.kill(int(process.name), signal.SIGKILL)
