# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All formats that the collection stores, on nodes and on the controller."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any

from . import version_1, version_5
from .format import Content, Format


def _with_native_tables(old: Content) -> Content:
    """Return a collected node with a list of the tables that have native rules. Version 2 has a notice for each."""
    table_in = re.compile(r"table `(\w+)' has rules that only nft can show").fullmatch
    for state in old["states"]:
        for family in state["parts"].keys() & {"ipv4", "ipv6"}:
            for backend in state["parts"][family]["backends"].values():
                if tables := [match[1] for match in map(table_in, backend[2]) if match]:
                    backend[2:] = [notice for notice in backend[2] if not table_in(notice)], tables
    return old


def _with_pod_names(old: Content) -> Content:
    """Return a collected node whose pods have the names that its follower knew. Version 8 has these apart."""
    for facts in (state["facts"] for state in old["states"] if "egress pods" in state["facts"]):
        facts["pod bindings"], followed = facts.pop("egress pods")
        names = {uid: name for pods in followed.values() for name, _node, _addresses, uid in pods if uid}
        for pod in facts.get("local pods", ()):
            pod.append(names.get(pod[1], ""))
    return old


def _with_feature_gates(old: Content) -> Content:
    """Return a last-applied configuration with the default gates. They were not detected, so no run inherits them."""
    if old.get("module") != "kube_nat_chains" or not isinstance(old.get("params"), dict):
        return old
    explicit = old.get("explicit")
    return {**old, "params": {**old["params"], "feature_gates": {}},
            "explicit": sorted([*explicit, "feature_gates"]) if isinstance(explicit, list) else explicit}


def _without_strict(old: Content) -> Content:
    """Return a last-applied configuration without the option ``strict``, which no rule depends on."""
    if not isinstance(old.get("params"), dict):
        return old
    return {**old, "params": {name: value for name, value in old["params"].items() if name != "strict"}}


def _with_open_guess(old: Content) -> Content:
    """Return a last-applied configuration whose next run reads the cluster, if it has no ``detect_local``."""
    with suppress(LookupError, TypeError):
        origins = old["kept"]["origins"]
        if origins["options"]["detect_local"]["origin"] == "default" and "detect_local" not in origins["given"]:
            return {**old, "kept": {**old["kept"], "origins": {**origins, "has_read_cluster": False}}}
    return old


def _with_losses_by_host(old: Content) -> Content:
    """Return a plan without pins, and with one list of losses by host. Version 4 has one by module and effect."""
    losses: Any = old.get("losses")
    with suppress(AttributeError, TypeError):
        losses = {host: [text for effects in modules.values() for texts in effects.values() for text in texts]
                  for host, modules in losses.items()}
    return {**old, "losses": losses, "pins": {}}


# The state directory of a node.
#: Version 3 adds Calico's dataplane ``nftables``, and the markers for its sets.
#: Version 4 adds ``kept``. It is empty for older files, until their module runs again.
#: Version 5 adds the option ``feature_gates``.
#: Version 6 adds ``kept.origins`` of ``kube_nat_chains``, and ``kept.ipv6_off`` of the Calico modules.
#: Version 7 adds ``generation``.
#: Version 8 can have inline data beside a cluster file. An older agent would restore the entries of that file.
#: Version 9 can have mappings without ``internal``, with ``named_pods``, and mappings with ``is_named``.
#: Version 10 lacks the option ``strict``, and has more origins of options.
#: Version 11 adds the module ``egress_nat``, the keys ``announce``, ``outgoing`` and ``ports`` of mappings, the option
#: ``pod_networks``, and the markers for the table ``nodenet``. An older agent would open all ports of a mapping.
#: Version 12 can name pods without any objects, and with ``*`` at the end. ``named_pods`` and mappings with
#: ``is_named`` can have a UID.
#: Version 13 adds the module ``ingress_filter``. An older agent would leave its ports open.
#: Version 14 adds the markers ``contents``, and ``role_note``. An older file gets them when it is stored again.
#: An ingress entry can have ``name``. ``kept`` can have ``sources``, and ``subnets`` in ``inside``.
LAST_APPLIED = Format("last-applied configuration", [
    version_1.last_applied, dict, lambda old: {**old, "kept": {}}, _with_feature_gates, version_5.last_applied,
    lambda old: {**old, "generation": 0}, dict, dict, lambda old: _with_open_guess(_without_strict(old)), dict,
    dict, dict, dict])
#: Version 3 adds the parts of the tables ``calico``. In older files they are unknown, so a rollback leaves them.
#: Version 4 adds the records of entries. In older files they are unknown, so a rollback removes those of its modules.
#: Version 5 adds the records of options. In older files they are unknown, so a rollback leaves them.
#: Version 6 adds ``taken_over``. With an older file, the rollback of a handover restores the endpoints of its time.
#: Version 7 lets a member of a set end with ``nomatch``.
#: Version 8 adds the tables ``nodenet``, which no earlier release has written, and the pods of their egress entries.
#: Version 9 adds ``unstored``, and ``pods`` is only the list.
#: Version 10 adds ``endpoints`` to the records of options, and ``unstored`` can have each module.
#: Version 11 can have the part of ``ingress_filter``, which an older agent would not restore.
#: Version 12 adds ``role`` to the records of options.
ROLLBACK_SNAPSHOT = Format("rollback snapshot", [
    version_1.rollback_snapshot, lambda old: {**old, "calico": {}}, lambda old: {**old, "records": {}},
    lambda old: {**old, "options": {}}, lambda old: {**old, "taken_over": {}}, dict,
    lambda old: {**old, "nodenet": {"ipv4": None, "ipv6": None}, "pods": {}},
    lambda old: {**old, "unstored": {}, "pods": old["pods"].get("record", {}).get("pods", [])}, dict, dict, dict])
GUARD_RECORD = Format("guard record")
RUN_RECORDS = Format("records of runs")
#: These five are only read. The records of runs take their content, and replace them; see ``agent/older_runs.py``.
RUN_HISTORY = Format("run history")
LATER_CHANGES = Format("later changes")
LEFT_RULES = Format("left rules")
RUN_NOTES = Format("notes of runs")
#: Version 2 adds ``beside_felix``.
RUN_WRITES = Format("writes of runs", [dict])
#: Only the agent that has armed a guard reads it, so it is not among ``AGENT_FORMATS``.
OLD_SETTINGS = Format("old settings of the system")
#: An agent that does not know this file leaves it alone, so it is not among ``AGENT_FORMATS``.
#: Version 2 adds ``is_built_in``, ``is_hopeless``, ``is_optional`` and ``hopeless``, each with a default.
#: Version 3 adds ``seen_as``, ``gets_source``, ``other_source`` and ``client_nodes``, each with a default.
OWN_TRIALS = Format("trials of a guard", [dict, dict])
#: And for this one.
JUMP_PLACES = Format("places of jumps")
ACCEPTED_NAMES = Format("accepted names")
#: A result is valid only for the code that wrote it, so nothing of an older one is kept.
CACHED_RESULT = Format("cached result", [lambda _old: {}] * 3)
#: In the cache. The agent does not read it.
CLUSTER_STAMPS = Format("stamps of cluster files")
#: Version 3 adds ``conntrack``, and timeouts can be ``auto``.
FOLLOW_OPTIONS = Format("follow options", [version_1.follow_options, lambda old: {"conntrack": {}, **old}])
#: Version 2 adds the UID to the Pods of the node. In older files it is unknown.
FOLLOWED_OBJECTS = Format("followed objects", [dict])
#: Files in /run. Version 2 adds ``untranslated`` to the selectors of flows, and the origins of options.
RUNTIME_RECORD = Format("runtime record", [dict])
#: Snapshots on the controller, and their copies on nodes. Each version only adds kinds and fields.
#: Version 3 adds the markers of ``cluster/kinds.py``.
#: Version 4 adds what the checks of the pod network read, and in archives the workloads.
#: Version 5 adds ``nftablesMarkMask`` of a FelixConfiguration.
#: Version 6 adds BGPPeers, and the mesh and the port of a BGPConfiguration.
#: Version 7 adds the items of ``cluster/corrections.py``.
#: Version 8 adds ``nodeSelector`` of an IPPool.
CLUSTER_SNAPSHOT = Format("cluster snapshot", [dict, dict, dict, dict, dict, dict, dict], key="nodenet_format")
#: The file of the playbook ``export``. It is a List of Kubernetes, which an agent can read without knowing this format.
#: Version 2 lacks the values that routes match. Previews use those of version 1, so they stay.
CLUSTER_EXPORT = Format("export", [dict], key="nodenet_export")

# Only on the controller.
#: A plan of any version can be read, but a run is pinned only to one of its own release.
#: Version 3 adds ``losses``.
#: Version 4 adds ``changes``, and has other words for the connections in ``losses``.
#: Version 5 has one list of keys for each host in ``losses``, and all kinds of losses. It also adds ``pins``.
#: Version 6 adds ``storage`` to the pinned variables.
#: Version 7 adds ``verdict.accept``, and ``followed`` to the pins.
#: Version 8 adds ``expectations``, and ``node_expect`` to the pinned variables.
#: Version 9 adds ``older`` to the pins.
#: Version 10 adds ``play`` to the pins, and pins ``node_probe_expectations``.
#: Version 11 adds ``host`` to the pins, and ``host_changes`` to the groups.
#: Version 12 adds ``calico`` to the pins.
#: Version 13 has ``end_states`` instead of ``host`` in the pins, and adds ``input``.
#: Version 14 adds ``snapshot.objects_sha256``.
#: Version 15 adds ``beside_pods`` to the pins.
#: Version 16 adds ``exposure``.
PLAN = Format("plan", [version_1.plan, lambda old: {**old, "losses": {}}, lambda old: {**old, "changes": []},
                       _with_losses_by_host, dict, dict, dict, dict, dict, dict, dict, dict, dict, dict, dict],
              key="plan_format")
#: Version 2 adds the summaries of the nodes. Version 3 adds topics to them, and fields at the end of some values.
#: Version 4 adds topics, and the fix and the cause of a followed connection. Where they are missing, they are empty.
#: Version 5 adds topics, such as the age of kube-proxy's rules.
#: Version 6 adds ``seen_as`` and the sources of connections to the expectations, each with a default.
#: It also adds the topic ``announcements``.
#: Version 7 adds ``exposure``. In older files it is unknown.
AUDIT_REPORT = Format("audit report", [lambda old: {**old, "summaries": {}}, dict, dict, dict, dict,
                                       lambda old: {**old, "exposure": None}], key="verify_format")
#: Version 2 adds ``has_succeeded``. In older files, no command is known to have succeeded.
COMMAND_LOG = Format("log of commands", [dict])
#: These three are only read. The log takes their content, and replaces them.
LAST_RUN = Format("last run")
FAILED_ATTEMPTS = Format("failed attempts")
UNDONE_CHANGES = Format("changes that were rolled back")
#: Version 2 adds ``command``, ``started``, ``guards`` and ``notes``, and ``ended`` is null while the command runs.
#: Version 3 adds ``controller``, ``state_dir`` and ``python`` to the guards. In older files they are unknown.
#: Version 4 adds ``id``, ``undo``, ``earlier`` and more fields of ``SavedResult``. That class derives from the outcomes
#: of an older file what is still open.
#: Version 5 adds ``sequence`` and ``refers_to``, each with a default. A file in ``runs`` has nothing in ``earlier``.
WRITE_RESULT = Format("result of a write", [
    lambda old: {**old, "command": None, "started": None, "guards": None, "notes": []},
    lambda old: {**old, "guards": old["guards"] and [
        {**guard, "controller": "", "state_dir": None, "python": None} for guard in old["guards"]]},
    lambda old: {**old, "id": None, "undo": None, "earlier": []},
    dict,
], key="result_format")
#: Version 2 adds parts, and fields at the end of links and routes. Where they are missing, they read as unknown.
#: Version 3 lists the tables that have native rules.
#: Version 4 adds parts and fields as version 2 does, such as WireGuard peers and BGP sessions.
#: Version 5 adds the options of the last run to the facts about earlier runs.
#: Version 6 adds the health of nodenet-follow. Where it is missing, it reads as unknown.
#: Version 7 adds ``is_of_sidecar`` to the ports of pods. Where it is missing, a port is of an ordinary container.
#: Version 8 adds the announcements, and the pods of egress entries. Where they are missing, they read as unknown.
#: Version 9 adds the names of pods, and the status of the service that follows them.
#: Version 10 adds the programs of listeners. Where they are missing, the listeners have no names.
COLLECTED_NODE = Format("collected node", [dict, _with_native_tables, dict, dict, dict, dict, dict, _with_pod_names,
                                           dict])
#: The statistic ``nodenet_review_plan``. The plan in it has its own version.
#: Version 2 adds ``versions`` and ``snapshot.objects_sha256`` to that plan, and leaves out its verdict.
PLAN_VALUE = Format("plan as a value", [dict])
POD_NAMES = Format("pod names")
#: Version 2 has the node of each address, the names of Nodes, the Pods without an own address, the owners, and
#: the namespaces that are left out. Version 3 adds the UIDs.
CLUSTER_PODS = Format("pods of a snapshot", [lambda old: {
    **old, "nodes": {address: pod[0] for pod in old["pods"].values() for address in pod[1].values()},
    "node_names": dict.fromkeys(old["other_addresses"], ""), "other_pods": {}, "owners": {}, "left_out": None},
    lambda old: {**old, "uids": {}}])
SNAPSHOT_VERSIONS = Format("versions of a snapshot")

#: The version of each format that the node agent reads.
AGENT_FORMATS = {one.name: one.version for one in (
    LAST_APPLIED, ROLLBACK_SNAPSHOT, GUARD_RECORD, RUN_RECORDS, FOLLOW_OPTIONS, RUNTIME_RECORD, CLUSTER_SNAPSHOT)}
#: The file in the archive of a node agent that has its ``AGENT_FORMATS``.
AGENT_MANIFEST = "formats.json"
