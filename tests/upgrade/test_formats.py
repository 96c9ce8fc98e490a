# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A stored format does not change without a new version.

``formats.json`` has the keys of each format by name and version. If this test fails, append a migration in
``module_utils/stored/formats.py``, and add an entry for the new version. Never edit that of a released version.
"""

from __future__ import annotations

import gzip
import json
import re
from collections import defaultdict
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest
from ansible_collections.metal.nodenet.plugins.action._follow_configuration import configuration
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import (
    guard,
    old_settings,
    own_trials,
    runs,
)
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.followed import FollowedObjects
from ansible_collections.metal.nodenet.plugins.module_utils.agent.healing import confirmed_places
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import Configuration
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.state import ANNOUNCEMENTS
from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import LogEntry
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.corrections import Correction
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.heartbeats import HEARTBEATS
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kept_fields import KEPT_FIELDS, MARKER_KIND
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.versions import KindVersions, ObjectVersion
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import (
    ContainerPort,
    Pod,
    Policy,
    Workloads,
)
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.records import (
    EntryTargets,
    ExpectedTrial,
    Tally,
    TrialSet,
    TrialTarget,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import CalicoOptions
from ansible_collections.metal.nodenet.plugins.module_utils.harms.used_names import USED_NAMES, store_used_names
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.conntrack import FlowSelector
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import (
    FdbEntry,
    Link,
    Neighbour,
    Route,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import CurrentSet
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.sockets import Listener, PodSockets
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.all_parts import PARTS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import capture
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.follower import FollowerHealth
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.health_checks import HealthAnswer
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.sysctls import AUDITED_SYSCTLS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.pods.cluster_pods import (
    ClusterPods,
    PodLocation,
)
from ansible_collections.metal.nodenet.plugins.module_utils.pods.local import LocalPod
from ansible_collections.metal.nodenet.plugins.module_utils.pods.selection import SelectedPod
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.drift import RULES_STALE
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.flow_cleanup import _to_json
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import RunOptions
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from ansible_collections.metal.nodenet.plugins.module_utils.stored import formats
from ansible_collections.metal.nodenet.plugins.module_utils.system.end_state import HostItem, ItemKind
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip, ingress_filter
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.end_state import end_state_pins
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.commands import UndoCommand
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.earlier_runs import note_outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.runs import enter_command, enter_run
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.saved.content import SavedGuard, SavedResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.batch import SenderKind, SenderTrials
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.results import trial_data
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.workload_fields import WORKLOAD_FIELDS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.plan_value import content_of, value_of_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.collected import Collected
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_file import audit_data
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.fields import EXPORT_FIELDS
from support.harness.node import node
from support.samples.builders import service
from upgrade.record import record, stored_files

FILES = {
    "*/snapshot.json": formats.ROLLBACK_SNAPSHOT, "applied/*": formats.LAST_APPLIED, "pending/*": formats.LAST_APPLIED,
    "guard/runs.json": formats.RUN_RECORDS, "log.json": formats.COMMAND_LOG,
    "guard/system.json": formats.OLD_SETTINGS, "guard/trials.json": formats.OWN_TRIALS,
    "guard/places.json": formats.JUMP_PLACES,
    "result.json": formats.WRITE_RESULT, "runs/*": formats.WRITE_RESULT,
    "guard/*": formats.GUARD_RECORD, "previous/*": formats.ROLLBACK_SNAPSHOT, "result-*": formats.CACHED_RESULT,
    "*.json.gz": formats.CLUSTER_SNAPSHOT, "plan.json": formats.PLAN,
    "verify.json": formats.AUDIT_REPORT, "pods.json": formats.POD_NAMES,
    "cache/versions.json": formats.CLUSTER_STAMPS, "versions-*": formats.SNAPSHOT_VERSIONS,
    "pods-*": formats.CLUSTER_PODS}
#: test_command_log.py and test_stored.py open the files that releases have written.
ONLY_READ = (formats.LAST_RUN, formats.FAILED_ATTEMPTS, formats.UNDONE_CHANGES, formats.RUN_HISTORY,
             formats.LATER_CHANGES, formats.LEFT_RULES, formats.RUN_NOTES, formats.RUN_WRITES)
#: Keys of mappings whose own keys are data.
BY_NAME = {"families", "tables", "chains", "policies", "sets", "hosts", "modules", "names", "removed", "rules", "nodes",
           "stamps", "pods", "programs", "runs"}
#: Keys of values that have a format of their own.
NESTED = {"applied", "items"}


def keys(value, path=""):
    """Yield the paths of all values, with their types."""
    name = path.rpartition(".")[2]
    if isinstance(value, dict) and value and name not in NESTED:
        for key, part in value.items():
            yield from keys(part, f"{path}.{'*' if name in BY_NAME else key}")
    elif isinstance(value, list) and value and name not in NESTED:
        for part in value:
            yield from keys(part, f"{path}[]")
    else:
        yield f"{path}: {type(value).__name__}"


def saved_settings(state_dir):
    with mock.patch.object(guard, "read_armed", lambda _state_dir: SimpleNamespace(run_id="run", since=1.5)), \
            old_settings.saving(state_dir, "run") as save:
        save("/proc/sys/net/ipv4/ip_forward", "0")
        save("/etc/sysctl.d/90-nodenet.conf", None)
    return json.loads(Path(state_dir.file(*guard.SYSTEM)).read_text())


def store_own_entries(host, state_dir):
    """Store the entries that go beyond Felix, which no recording of a release has."""
    host.add_interface("eth0", ["192.0.2.11/24"])
    mapping = {"external": "192.0.2.25", "endpoint": "mail/smtp-0", "announce": True, "outgoing": True, "ports": [25]}
    options = {"node_name": "node1", "pod_networks": ["10.244.0.0/16"], "remember": True, "state_dir": state_dir}
    results = [host.module(module=floating_ip, mappings=[mapping], **options,
                           named_pods={"mail/smtp-0": ["node1", {"ipv4": "10.244.1.25"}, True]}),
               host.module(module=egress_nat, entries=[{"from": "mail/*", "to": ["192.0.2.1"], "address": "keep"}],
                           named_pods={"mail/*": [["mail/smtp-0", "node1", ["10.244.1.25"], "uid"]]}, **options),
               host.module(module=ingress_filter, **options,
                           entries=[{"address": "192.0.2.25", "ports": [25], "allow": ["198.51.100.0/24"]}])]
    assert not any(result.get("failed") for result in results), results


def current_formats(folder):
    record(folder, lambda fleet, playbook: fleet.run(playbook).ok())
    # Whether a run with changes is cached is not certain.
    (folder / "state/cache/result-kube_nat_chains.json").unlink(missing_ok=True)
    (folder / "state/other/cache").mkdir(parents=True)
    with node() as one:
        # Only a run without changes is certain to be cached.
        for _run in range(2):
            one.module(services=[service()], endpoint_slices=[], state_dir=str(folder / "state/other"))
        store_own_entries(one, str(folder / "state/other"))
    stale = RULES_STALE.finding("stale", ["default/web"], module="kube_nat_chains")
    audit = Audit({"node1": HostFindings("1.36", (stale,))})
    (folder / ".nodenet/verify.json").write_text(json.dumps(audit_data(audit, {})))
    enter_run(str(folder / ".nodenet"), "run-3", ["node1"])
    enter_command(str(folder / ".nodenet"), "rollback")
    note_outcomes(str(folder / ".nodenet"), "run-3", {"node1": (["mark"], "a probe has failed")}, {})
    found = {one.name: set() for one in vars(formats).values() if isinstance(one, formats.Format)}
    for path in stored_files(folder).values():
        kind = next(one for pattern, one in FILES.items() if path.match(pattern))
        content = json.loads(gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes())
        assert content.get(kind.key) == kind.version, path
        name = re.sub(r"^[0-9.]+json", "SINCE.json", path.name)
        if kind in (formats.WRITE_RESULT, formats.RUN_RECORDS):
            # Its keys come from its types, below. A recording has only some of them.
            continue
        found[kind.name].update(keys(content, content.get("module", "")))
        found[kind.name].update(f"marker: {one[4]}" for one in content.get("markers", {}).get("rules", ()))
        found[kind.name].add(f"file: {path.parent.name}/{re.sub('[0-9a-f]{64}', 'SHA256', name)}")
    # An agent cannot restore a configuration with a value that it does not know.
    found[formats.LAST_APPLIED.name].update(f"{name}: {' '.join(spec['choices'])}" for name, spec in {
        **ProxyParams.argument_spec(), **CalicoOptions.argument_spec(),
        "layout": {"choices": ["auto", *PROXY_VERSIONS]}}.items()
        if "choices" in spec and name not in RunOptions.table())
    found[formats.ROLLBACK_SNAPSHOT.name].add(f"SelectedPod: {' '.join(SelectedPod._fields)}")
    found[formats.CLUSTER_SNAPSHOT.name].update(one.partition(":")[0]
                                                for one in keys({**KEPT_FIELDS, **WORKLOAD_FIELDS}))
    found[formats.CLUSTER_SNAPSHOT.name].add(f"marker: {MARKER_KIND}")
    found[formats.CLUSTER_SNAPSHOT.name].add(f"correction: {' '.join(Correction._fields)}")
    found[formats.CLUSTER_EXPORT.name].update([HEARTBEATS, *(line.partition(":")[0] for line in keys(EXPORT_FIELDS))])
    for kind in (formats.CLUSTER_STAMPS, formats.SNAPSHOT_VERSIONS):
        found[kind.name].update(" ".join(packed._fields) for packed in (KindVersions, ObjectVersion))
    found[formats.CLUSTER_PODS.name].update(" ".join(kind._fields) for kind in (ClusterPods, PodLocation))
    found[formats.RUNTIME_RECORD.name].update(
        _to_json(FlowSelector("ipv4", frozenset(), 0, frozenset(), "", "", untranslated=True)))
    found[formats.FOLLOW_OPTIONS.name].update(configuration(defaultdict(str), defaultdict(str)))
    trial = ExpectedTrial("pods to shop/db", TrialTarget("", "10.96.0.1", 80, "tcp"), after=Tally(), again=Tally())
    entry = EntryTargets(read_expectation("entry", {"from": "pods", "to": "shop/db"}))
    sender = SenderTrials(SenderKind.WRITER, "node1", TrialSet(1, [entry], [trial]))
    found[formats.WRITE_RESULT.name].update(keys(trial_data([sender]), ".trials"))
    found[formats.WRITE_RESULT.name].update(f"{kind.__name__}: {' '.join(kind.__annotations__)}" for kind in (
        SavedResult, SavedGuard, UndoCommand))
    own = own_trials.OwnTrials("run", "node1", {}, sender.order, [0])
    found[formats.OWN_TRIALS.name].update(keys(formats.OWN_TRIALS.stamp(own.as_data())))
    found[formats.OWN_TRIALS.name].update(f"{kind.__name__}: {' '.join(kind._fields)}" for kind in (
        TrialSet, EntryTargets, type(entry.expectation), ExpectedTrial, TrialTarget, Tally))
    value = value_of_plan({**json.loads((folder / ".nodenet/plan.json").read_text()), "pins": {}, "hosts": {}})
    found[formats.PLAN.name].update(keys(end_state_pins([HostItem("sysctl", "", "", "")], 0), ".pinned"))
    found[formats.PLAN.name].add(f"kinds of items: {', '.join(ItemKind)}")
    found[formats.PLAN_VALUE.name].update(keys(content_of(value)))
    found[formats.OLD_SETTINGS.name].update(keys(saved_settings(StateDir(str(folder / "settings")))))
    left = StateDir(str(folder / "left"))
    found[formats.RUN_RECORDS.name].update(runs.Run._fields)
    confirmed_places.note_rollback(left, {"ipv4 nat POSTROUTING": ["-j OTHER"]})
    found[formats.JUMP_PLACES.name] = {*json.loads(Path(left.file(*confirmed_places.PLACES)).read_text())}
    store_used_names(left.path, {"shop/web": ["shop/web@1a2b3c"]})
    found[formats.ACCEPTED_NAMES.name] = {*keys(json.loads(Path(left.file(*USED_NAMES)).read_text()))}
    (folder / "follow").mkdir()
    followed = FollowedObjects(StateDir(str(folder)), print)
    followed.note([Configuration("kube_nat_chains", {}, "0" * 64)], {"Service": {"default": [service()]}})
    followed.save()
    found[formats.FOLLOWED_OBJECTS.name].update(keys(json.loads((folder / "follow/followed.json").read_text())))
    captured = {**capture(NodeState()),
                "facts": {part.key: part.unknown for part in (*PARTS, ANNOUNCEMENTS)
                          if part.read and part not in AUDITED_SYSCTLS}}
    found[formats.COLLECTED_NODE.name].update([*vars(Collected()), *LogEntry._fields, *Link._fields, *Route._fields,
                                               *Neighbour._fields, *FdbEntry._fields, *CurrentSet._fields,
                                               *keys(captured)])
    found[formats.COLLECTED_NODE.name].update(f"{kind.__name__}: {' '.join(kind._fields)}" for kind in (
        Workloads, Pod, ContainerPort, Policy, Listener, PodSockets, HealthAnswer, FollowerHealth, LocalPod))
    return {f"{one.name} {one.version}": sorted(found[one.name])
            for one in vars(formats).values() if isinstance(one, formats.Format) and one not in ONLY_READ}


def with_any_pending_module(lines):
    """Only the modules that change in the last run have a pending file. Those in ``applied`` name all."""
    return {re.sub(r"^file: pending/\w+", "file: pending/MODULE", line) for line in lines}


@pytest.mark.slow
def test_each_format_has_the_keys_of_its_version(tmp_path):
    known = json.loads(Path(__file__).with_name("formats.json").read_text())
    current = current_formats(tmp_path)
    # This is a list of names for every module, whether or not it is empty in the recording.
    known, current = (json.loads(json.dumps(one).replace(".explicit: list", ".explicit[]: str"))
                      for one in (known, current))
    (tmp_path / "formats.json").write_text(json.dumps(current, indent=1) + "\n")
    assert {name: with_any_pending_module(lines) for name, lines in current.items()} == {
        name: with_any_pending_module(known.get(name, ())) for name in current
    }, f"{tmp_path}/formats.json has the current keys"


def test_the_manual_has_the_version_of_each_format():
    page = (Path(__file__).parents[2] / "docs/versions.md").read_text(encoding="utf-8")
    listed = {name: int(version) for name, version in re.findall(r"(?m)^\| ([a-z -]+) \| (\d+) \|$", page)}
    assert listed == {stored.name: stored.version for stored in vars(formats).values()
                      if isinstance(stored, formats.Format) and stored.version > 1}
