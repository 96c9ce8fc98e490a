# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the commands of docs/guide/first-write.md each night, and compares their results with real connections."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from lab.cni import LabCni
from lab.example import SITE
from lab.month.connections import all_connections
from lab.month.expectations import add_expectations
from lab.month.faults import MonthFaults
from lab.month.outages import OUTAGES, Outage
from lab.month.schedule import Night, NightEvent
from lab.month.workloads import NUMBERS, SMTP, Workloads
from lab.pages import section_of
from lab.readme_site import ReadmeSite
from support.harness.first_steps import FILES
from support.harness.manual_page import PageBlock, blocks_of
from support.harness.playbooks import PlaybookRun

_RUN, _AUDIT = "Run again", "Audit"
_REPORT = f"{SITE}/.nodenet/verify.json"
_FAILING = ("error", "broken", "drift")


def _blocks(heading: str, kind: str) -> list[PageBlock]:
    return [block for block in blocks_of(section_of("guide/first-write.md", heading)) if block.kind == kind]


class Month(MonthFaults):
    """node1 has the backend nft and the plugin bridge, and node2 has legacy and flannel. Both run kube-proxy."""

    def __init__(self, site: ReadmeSite) -> None:
        """Start the cluster, and write the guide's inventory for the first time."""
        super().__init__(site)
        self._cni = LabCni(site, {1: "bridge", 2: "flannel"}, site.cleanup)
        for number in NUMBERS:
            self.restart_proxy(number)
        self._pods = Workloads(site, self._cni)
        self._floating_ips: list[str] = []
        #: How long each command has last taken.
        self._seconds: dict[str, float] = {}
        for name, text in FILES.items():
            site.ctl.write(f"{SITE}/{name}", text)
        self.add_floating_ip(1)
        add_expectations(site)
        self._type(_RUN, ()).ok()
        self._seconds[_AUDIT] = self._seconds[_RUN]
        self._written = self._input_of_rules()

    def live(self, night: Night) -> None:
        """Go through a day and its night."""
        self._begin(night)
        self._pods.uncordon()
        for event in night.by_day:
            self._happen(event)
        self._run(night.during_run)
        if night.outage:
            self._pods.uncordon()
            with OUTAGES[night.outage.name](self._site, self._pods, night.outage.number) as outage:
                # The CNI's plugins would repair some faults when they connect a pod.
                self._pods.avoided = outage.number
                self._audit_outage(night.outage.name, outage, night.during_audit)
                self._pods.avoided = 0
        else:
            self._audit_healthy(night.during_audit)

    def replace_app_pod(self, number: int) -> None:
        """Replace an endpoint."""
        self._pods.replace_app_pod(number)

    def replace_job(self, number: int) -> None:
        """Replace a pod that belongs to no Service."""
        self._pods.replace_job(number, has_host_port=False)

    def replace_job_with_host_port(self, number: int) -> None:
        """The same, with rules of the plugin portmap."""
        self._pods.replace_job(number, has_host_port=True)

    def toggle_service(self, _number: int) -> None:
        """Create or delete a Service."""
        self._pods.toggle_preview()

    def restart_proxy(self, number: int) -> None:
        """Kill kube-proxy, and start it again."""
        self._site.proxies[f"node{number}"].start()

    def restart_cni(self, _number: int) -> None:
        """Restart the CNI on both nodes. Only flannel has an agent."""
        self._cni.restart()

    def drain(self, number: int) -> None:
        """Drain a node until the next day."""
        self._pods.drain(number)

    def move_smtp(self, number: int) -> None:
        """Create the pod of the floating IPs again."""
        self._pods.start_smtp(number)

    def add_floating_ip(self, _number: int) -> None:
        """Add a routed address to the inventory. The README's is announced."""
        self._floating_ips.append(f"198.51.100.{10 + len(self._floating_ips)}")
        self._site.set(calico_nat_floating_ip_mappings__more=[
            {"external": address, "endpoint": f"mail/{SMTP}"} for address in self._floating_ips])

    def _happen(self, event: NightEvent) -> None:
        getattr(self, event.name)(event.number)
        self._counts[event.name] += 1

    def _input_of_rules(self) -> tuple[str, ...]:
        """Return all that changes in a month and that the inventory's rules depend on."""
        return (self._pods.addresses[SMTP], *self._floating_ips)

    def _run(self, events: Sequence[NightEvent]) -> None:
        has_cause = self._written != self._input_of_rules()
        run = self._type(_RUN, events)
        self._counts["runs with a cause" if has_cause else "runs without a cause"] += 1
        if run.code:
            self._fault("the run has failed", run)
        else:
            self._written = self._input_of_rules()
            assert len(run.count("changed")) == len(NUMBERS), run.text
            if run.changed() != has_cause:
                self._fault(f"the run {'has a' if has_cause else 'has no'} cause, but says changed="
                            f"{run.count('changed')}", run)
        self._check_connections("after the run", run)

    def _audit_healthy(self, events: Sequence[NightEvent]) -> None:
        audit = self._type(_AUDIT, events)
        self._counts["audits without an outage"] += 1
        if audit.code:
            self._fault("the audit has failed without an outage", audit)
        self._check_connections("after the audit", audit)

    def _audit_outage(self, name: str, outage: Outage, events: Sequence[NightEvent]) -> None:
        assert not outage.connection.is_right(self._site), f"{name} has broken nothing"
        self._site.exec("ctl", "rm", "-f", _REPORT)
        audit = self._type(_AUDIT, events)
        assert not outage.connection.is_right(self._site), f"{name} has ended during the audit"
        self._counts["audits with an outage"] += 1
        if not audit.code:
            self._fault(f"the audit has passed in spite of {name} on node{outage.number}", audit)
        elif not self._has_cause(outage):
            self._fault(f"the audit lacks the cause of {name} on node{outage.number}: {' or '.join(outage.codes)}, "
                        f"with {outage.text!r}", audit)

    def _has_cause(self, outage: Outage) -> bool:
        report = json.loads(self._site.ctl.run("cat", _REPORT).stdout or "{}")
        return any(finding["code"] in outage.codes and finding["severity"] in _FAILING
                   and f"node{outage.number}" in finding["nodes"] and outage.text in json.dumps(finding)
                   for finding in report.get("findings", ()))

    def _check_connections(self, when: str, run: PlaybookRun) -> None:
        self._check(all_connections(self._pods, self._floating_ips), when, run)

    def _type(self, heading: str, events: Sequence[NightEvent]) -> PlaybookRun:
        """Run the first commands of a section. Events that are left at their end happen then."""
        start, has_ended = time.monotonic(), threading.Event()

        def let_happen(seconds: float) -> None:
            for event in events:
                if not has_ended.wait(start + event.moment * seconds - time.monotonic()):
                    self._counts["events during a command"] += 1
                self._happen(event)

        with ThreadPoolExecutor(1) as pool:
            happening = pool.submit(let_happen, self._seconds.get(heading, 0))
            try:
                done = self._site.ctl.run("env", "-C", SITE, "bash", "-ec", _blocks(heading, "run")[0].text)
                self._seconds[heading] = time.monotonic() - start
            finally:
                has_ended.set()
            happening.result()
        run = PlaybookRun(done.returncode, done.stdout, done.stderr)
        (self._site.ctl.folder / f"night{self._night}-{heading.split()[0].lower()}.log").write_text(run.text)
        print(f"  {heading}: exit code {run.code}, changed={run.count('changed')}, {self._seconds[heading]:.0f} s",
              flush=True)
        return run
