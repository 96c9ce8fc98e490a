# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Declares each variable of the playbooks once.

The checks of names, the values that ``resolver.py`` returns, the settings of a change window, what a plan pins, and
the tables of ``docs/variable-index.md`` follow from this table.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from enum import Enum, auto
from typing import Any, NamedTuple

from ....module_utils.trace.compare.effects import REFUSABLE
from ....modules import _explain_step, cluster_snapshot, node_audit, plan_report
from ..arguments import documented_arguments


class Pin(Enum):
    """Which values a write accepts besides that of its plan. They protect the nodes at least as well."""

    ON = auto()
    OFF = auto()
    LOWER = auto()
    MORE_ENTRIES = auto()
    SMALLER_BATCHES = auto()
    #: A write accepts no value at all, with or without a plan.
    UNSET = auto()


class TextForm(NamedTuple):
    """What a text must look like."""

    #: Completes "... is not".
    description: str
    #: Returns a false value, or raises ``ValueError``, for another text.
    matches: Callable[[str], object]


class PlaybookVariable(NamedTuple):
    """One variable. Null counts as not set."""

    #: bool, int, str, pattern, path, paths, list or dict.
    type: str
    #: The playbooks that read it, with spaces between them.
    playbooks: str
    #: The description in the manual, by playbook.
    rows: Mapping[str, str] = {}
    default: Any = None
    #: Describes a default that depends on the run.
    computed_default: str = ""
    #: Whether each host has its own value. Otherwise the value of the first host counts.
    per_host: bool = False
    #: Whether it protects a window. A misspelled name then stops the run, and so does a file that was not loaded.
    protects: bool = False
    #: Whether it is among the settings of a window, see ``change/pin/window_settings.py``.
    in_window: bool = False
    #: A variable of a write has a pin, or the reason why a value that differs from the plan's is harmless.
    pin: Pin | None = None
    harmless: str = ""
    #: The type of the items of a list: str, dict or raw.
    elements: str = "str"
    #: These two apply to a text, or to each item of a list.
    choices: Sequence[str] = ()
    form: TextForm | None = None
    #: The lowest and the highest number.
    limits: tuple[int, int | None] = (0, None)
    #: Whether an empty text counts as not set. Otherwise it is an error.
    may_be_empty: bool = False
    #: Whether a review checks less without it. A null then gets a warning, as for a variable that protects a window.
    is_gate: bool = False
    #: Whether messages must not quote the value.
    is_secret: bool = False


def _setting(kind: str, playbooks: str, rows: Mapping[str, str], **fields: Any) -> PlaybookVariable:
    """Return a setting of a window."""
    return PlaybookVariable(kind, playbooks, rows, in_window=True, **{"per_host": True, "protects": True, **fields})


#: A playbook omits an option if its variable is not set, so such a variable has the default of the option.
_SNAPSHOT_OPTIONS = documented_arguments(cluster_snapshot.DOCUMENTATION)
_EXPLAIN_OPTIONS = documented_arguments(_explain_step.DOCUMENTATION)
_AUDIT_OPTIONS = documented_arguments(node_audit.DOCUMENTATION)
_REPORT_OPTIONS = documented_arguments(plan_report.DOCUMENTATION)

_BATCH_SIZE = TextForm("a number or a percentage", re.compile(r"\s*-?\d+%?\s*").fullmatch)
_IMAGE = TextForm("the name of an image", re.compile(r"\S+").fullmatch)
_NAMESPACE = TextForm("the name of a namespace", re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?").fullmatch)
_DAY = 86400

_AUDITS = "verify explain collect nftables_readiness"
_READ_CLUSTER = f"plan apply {_AUDITS}"
_ON_NODES = f"{_READ_CLUSTER} prepare rollback remove ipvs_cleanup follow"
_GIVES_OBJECTS = "the plan pins the objects, whatever their source is"
_CHECKS_OBJECTS = "it only checks the objects, which the plan pins"
_SELECTS_HOSTS = "apply refuses each host that is not in the plan"
_ACCEPTS_SHOWN = "it accepts only the losses that the plan has shown"

#: In the order of the manual.
VARIABLES: dict[str, PlaybookVariable] = {
    "nodenet_hosts": PlaybookVariable("pattern", f"{_ON_NODES} merge_reports", {
        "plan": "hosts to plan", "merge_reports": "the hosts that must have a result", "follow": "hosts to change"},
        "all", protects=True, harmless=_SELECTS_HOSTS),
    "nodenet_slice": PlaybookVariable("bool", _ON_NODES, {
        "plan": "this run is one slice of a job, so it may have none of these hosts"},
        computed_default="true in a workflow of AWX, otherwise false", harmless=_SELECTS_HOSTS, may_be_empty=True),

    # The cluster.
    "nodenet_cluster_file": PlaybookVariable("paths", f"{_READ_CLUSTER} export", {
        "plan": "path of a file on the controller with the cluster's objects (JSON or YAML, also with gzip), of a "
                "directory with such files, or several paths with commas between them",
        "export": "reduce these files instead of reading the API. It counts only as an extra variable"},
        harmless=_GIVES_OBJECTS),
    "nodenet_cluster_api": PlaybookVariable("dict", f"{_READ_CLUSTER} follow export", {
        "plan": "read the objects from the Kubernetes API instead. Options such as kubeconfig and context",
        "export": "options such as kubeconfig and context. Without it, those of the inventory's nodes count"},
        harmless=_GIVES_OBJECTS, is_secret=True),
    "nodenet_cluster_objects": PlaybookVariable("list", _READ_CLUSTER, {
        "plan": "use this list of objects instead. Without these three variables, the source is that of the inventory "
                "plugin metal.nodenet.cluster, or else node_cluster"}, harmless=_GIVES_OBJECTS,
        elements="dict", is_secret=True),
    "nodenet_select": PlaybookVariable("dict", _READ_CLUSTER, {
        "plan": "use only some objects: a dictionary with a JMESPath expression for each kind"},
        harmless=_GIVES_OBJECTS, may_be_empty=True),
    "nodenet_allow_empty": PlaybookVariable("bool", _READ_CLUSTER, {
        "plan": "accept a cluster without services, or one from which default/kubernetes or all Services of "
                "kube-system have vanished. If true, it also sets kube_nat_allow_empty"},
        _SNAPSHOT_OPTIONS["allow_empty"]["default"], harmless=_CHECKS_OBJECTS),

    # The change window.
    "nodenet_strict": _setting("bool", "apply", {
        "apply": "demand a plan, a probe and a guard; refuse losses that the plan did not show, and any "
                 "misspelled variable"}, default=False, pin=Pin.ON),
    "nodenet_plan": _setting("path", "apply", {
        "apply": "path of a plan.json, or of the review.json of a role, or the statistic nodenet_review_plan. If "
                 "anything that it pins has changed, the run fails before it changes a node. Without it, the run "
                 "writes whatever the cluster requires. Check mode ignores a value of the inventory"},
        harmless="it names the plan", may_be_empty=True),
    "nodenet_current_endpoints": _setting("bool", "plan apply", {
        "plan": "list endpoints that have moved in a line of their own, and make a plan that stays valid when more of "
                "them move",
        "apply": "read the endpoints again before each batch. They may differ from those of the plan, which must be "
                 "made with this variable, too"}, default=False, protects=False, pin=Pin.OFF),
    "nodenet_planned_input": _setting("bool", "apply", {
        "apply": "apply the cluster file of the plan, even if the cluster has changed since"},
        default=False, protects=False, harmless=_GIVES_OBJECTS),
    "nodenet_proposed": PlaybookVariable("paths", "plan apply molecule_init", {
        "plan": "make a preview: show what these manifests would change once they are applied. Files or directories "
                "on the controller. See docs/preview.md",
        "molecule_init": "with nodenet_ci: also write a CI file that previews these manifests on each pull request. "
                         "That job also gets nodenet_proposed_deletions, nodenet_proposed_namespace, nodenet_saves and "
                         "nodenet_refuse. See docs/preview.md"}, pin=Pin.UNSET, is_gate=True, may_be_empty=True),
    "nodenet_proposed_deletions": PlaybookVariable("paths", "plan apply molecule_init", {
        "plan": "the same for manifests that would be deleted"}, pin=Pin.UNSET, is_gate=True, may_be_empty=True),
    "nodenet_proposed_base": PlaybookVariable("paths", "plan apply", {
        "plan": "the manifests before the change. Objects that nodenet_proposed lacks are deleted, and equal ones are "
                "left out"}, pin=Pin.UNSET, is_gate=True),
    "nodenet_proposed_namespace": PlaybookVariable("str", "plan apply molecule_init", {
        "plan": "the namespace of the manifests that name none"},
        computed_default="that of the kubeconfig's context if the API is the source, otherwise default", pin=Pin.UNSET,
        may_be_empty=True),
    "nodenet_proposed_command": PlaybookVariable("str", "molecule_init", {
        "molecule_init": "a shell command that prints the manifests, such as kustomize build. The preview job runs it "
                         "in each directory of nodenet_proposed, for the base and the head"}, may_be_empty=True),
    "nodenet_refuse": _setting("list", "plan apply prepare remove molecule_init", {
        "plan": "effects on connections that fail the plan. With losses, it fails if the summary has a red line",
        "apply": "effects on connections that this run must not have, such as [losses]. See docs/losses.md. It adds "
                 "to node_refuse, kube_nat_refuse and calico_nat_refuse"},
        pin=Pin.MORE_ENTRIES, choices=REFUSABLE),
    "nodenet_accept": _setting("list", "plan apply prepare remove rollback", {
        "plan": "subjects whose losses and unknown changes are not refused, as the summary prints them, such as "
                "shop/old-web, 198.51.100.10 or HelmRelease/*, or the exact names that a refusal prints. It adds to "
                "node_accept. See docs/losses.md",
        "apply": "as in plan.yml. With nodenet_plan, it covers only the losses that the plan has shown",
        "rollback": "the names that accept a lockout, as its refusal prints them. Only an extra variable counts"},
        protects=False, harmless=_ACCEPTS_SHOWN),
    "nodenet_serial": _setting("list", "apply prepare remove ipvs_cleanup", {
        "apply": "sizes of the batches. Unless you set it, no batch has more nodes than Ansible has forks. In the "
                 "inventory, the value of the first host counts"},
        default=[1, "20%", "100%"], per_host=False, pin=Pin.SMALLER_BATCHES, form=_BATCH_SIZE),
    "nodenet_commit_confirm": _setting("bool", "apply prepare", {
        "apply": "use a guard. Without it, a node keeps its new rules even if a probe fails, and rollback.yml cannot "
                 "undo the run. See docs/runbook.md#writes-without-a-guard"}, default=True, pin=Pin.ON),
    "nodenet_commit_confirm_timeout": _setting("int", "apply prepare", {
        "apply": "seconds until an unconfirmed node rolls back. The default is multiplied if a batch has more nodes "
                 "than Ansible has forks"}, default=120, pin=Pin.LOWER, limits=(5, _DAY)),
    "nodenet_node_timeout": PlaybookVariable("int", _ON_NODES, {
        "plan": "the seconds after which a node that has not finished one command or file transfer has failed, in "
                "every playbook and in the role node. See docs/limits.md",
        "apply": "as in plan.yml, but the default is at least twice nodenet_commit_confirm_timeout. Without this "
                 "variable, a node that hangs fails before the guards of its batch expire, and the run rolls the "
                 "others back. If you set it, keep it well below the guard's timeout"},
        computed_default="240, and 1 more for each 50 services; 1800 to install packages", per_host=True,
        harmless="the guard rolls a node back, however long the controller waits", limits=(1, 1_000_000_000)),
    "nodenet_probes": _setting("list", "apply", {
        "apply": "checks that must succeed before a node is confirmed. Each has a name, optionally from: controller "
                 "(default node), and one of\ncommand: [argv]\ntcp: {host, port}\nurl, with status_code (200) and "
                 "validate_certs (true)\nFailed probes are repeated: retries (3), delay (2 seconds). "
                 "A tcp probe tries for retries times delay seconds in all. One success passes"},
        pin=Pin.MORE_ENTRIES, elements="raw", is_secret=True),
    "nodenet_probe_tasks": _setting("path", "apply", {
        "apply": "path of a file with tasks that must succeed, too"}, pin=Pin.MORE_ENTRIES, may_be_empty=True),

    # Audits and explanations.
    "source": PlaybookVariable("str", "explain", {
        "explain": "a pod as NAMESPACE/NAME, the name of a node, or an address"}, may_be_empty=True),
    "destination": PlaybookVariable("str", "explain", {
        "explain": "a Service, a pod, an address or a name in DNS. See docs/audit.md#source-and-destination"},
        may_be_empty=True),
    "nodenet_frontend": PlaybookVariable("str", "explain", {
        "explain": "for a Service: cluster_ip, node_port, load_balancer, external_ip, or the address of one of them"},
        may_be_empty=True),
    "nodenet_via": PlaybookVariable("str", "explain", {
        "explain": "the node whose node port is used, or at which packets from outside arrive"}, may_be_empty=True),
    "nodenet_connect": PlaybookVariable("bool", "verify explain", {
        "verify": "whether pods also open real connections to a few other nodes, ask the cluster's DNS, and try "
                  "full-sized packets. See docs/audit.md#real-connections",
        "explain": "whether to open real connections from the source, and to follow their packets"},
        _EXPLAIN_OPTIONS["connect"]["default"], per_host=True),
    "nodenet_watch": PlaybookVariable("int", "explain", {
        "explain": "for a source outside the cluster: seconds for which the nodes watch for its packets"},
        default=_EXPLAIN_OPTIONS["watch"]["default"], limits=(0, 600)),
    "nodenet_max_nodes": PlaybookVariable("int", "explain", {
        "explain": "how many nodes are read or watched at most"}, _EXPLAIN_OPTIONS["max_nodes"]["default"],
        limits=(1, None)),
    "nodenet_saves": PlaybookVariable("path", "plan verify explain molecule_init", {
        "plan": "a preview reads the nodes from this archive of collect.yml, and not over SSH",
        "verify": "an archive of collect.yml, a support bundle, or a directory with files such as "
                  "node-1.iptables-save. The nodes are not accessed then. See docs/audit.md#saved-files",
        "explain": "saved states of the nodes, as in verify.yml. No node is accessed"}, may_be_empty=True),
    "nodenet_access": PlaybookVariable("str", _READ_CLUSTER, {
        "plan": "with none, a preview reads no node. It uses the objects and the variables alone",
        "verify": "how to reach the nodes: inventory uses its connection, such as SSH. pod creates a privileged pod "
                  "on each node, also with --check, and deletes it. See docs/audit.md#clusters-without-ssh",
        "explain": "pod reads each node on the path through a pod, as in verify.yml"},
        "inventory", per_host=True, harmless="apply always uses the connection of the inventory",
        choices=("inventory", "pod", "none")),
    "nodenet_pod_image": PlaybookVariable("str", _AUDITS, {"verify": "the image of these pods"},
                                          "docker.io/library/python:3.13-slim", per_host=True, form=_IMAGE),
    # Pod Security allows privileged pods in this namespace in most clusters.
    "nodenet_pod_namespace": PlaybookVariable("str", _AUDITS, {"verify": "their namespace"}, "kube-system",
                                              form=_NAMESPACE),
    "nodenet_pod_deadline": PlaybookVariable("int", _AUDITS, {"verify": "seconds after which the cluster deletes them"},
                                             computed_default="900, and 5 more for each host", limits=(1, _DAY)),
    "nodenet_fail_on": PlaybookVariable("list", "plan apply remove verify collect merge_reports", {
        "plan": "if this list has the entry changes, fail if a node would change. See docs/ci.md",
        "verify": "the verdicts that fail the playbook"}, is_gate=True, harmless="apply only warns that it ignores it",
        default=_REPORT_OPTIONS["fail_on"]["default"], choices=_REPORT_OPTIONS["fail_on"]["choices"]),
    "nodenet_ignore": PlaybookVariable("list", "verify collect merge_reports", {
        "verify": "findings to leave out: codes, or dictionaries with code and subject. See docs/audit.md"},
        elements="raw"),
    "nodenet_recheck_delay": PlaybookVariable("int", "verify collect", {
        "verify": "seconds that a node may need to apply a change of the cluster, and the pod of a floating IP to "
                  "start or to end. With 0, nodes are compared with one state of the cluster. "
                  "See docs/audit.md#a-cluster-that-changes"},
        _AUDIT_OPTIONS["tolerance"]["default"], per_host=True),

    # Files, and the other playbooks.
    "nodenet_dir": PlaybookVariable("path", f"{_READ_CLUSTER} merge_reports rollback demo", {
        "plan": "directory on the controller for snapshots, plans and results"},
        computed_default=".nodenet in the directory of the inventory", harmless="it only says where files are kept"),
    "nodenet_archive": PlaybookVariable("path", "collect", {"collect": "the path of the archive"},
                                        computed_default="collected.tar.gz in nodenet_dir"),
    "nodenet_export_file": PlaybookVariable("path", "export", {
        "export": "the file to write. It can be the one in nodenet_cluster_file"}, "cluster.json"),
    "nodenet_reports": PlaybookVariable("paths", "merge_reports", {
        "merge_reports": "paths of verify.json files to merge, too"}),
    "nodenet_rollback_run": PlaybookVariable("str", "rollback", {
        "rollback": "the run to undo: newest, the id of a run, last_per_node, or none"}, "newest"),
    "nodenet_follow_floating_ips": PlaybookVariable("bool", "follow", {
        "follow": "also grant the right to read Pods and WorkloadEndpoints, for Calico's annotations"},
        False, may_be_empty=True),
    "nodenet_inventories": PlaybookVariable("list", "molecule_init", {
        "molecule_init": "paths of inventories, each of which gets its own scenario"},
        computed_default="the inventory in ansible.cfg, or inventory.yml"),
    "nodenet_playbook": PlaybookVariable("str", "molecule_init", {
        "molecule_init": "path of the playbook that the scenario runs, or metal.nodenet.apply"},
        computed_default="the only playbook that uses the collection, or else metal.nodenet.apply"),
    "nodenet_ci": PlaybookVariable("str", "molecule_init", {
        "molecule_init": "github or gitlab: also write requirements.yml and a CI file, which runs the scenario on each "
                         "pull request and a plan after the merge. See docs/ci.md"},
        choices=("github", "gitlab"), may_be_empty=True),

    # Variables of the roles that protect a window, or that have a meaning of their own in a playbook.
    **dict.fromkeys(("node_refuse", "kube_nat_refuse", "calico_nat_refuse"),
                    _setting("list", "plan apply remove", {}, pin=Pin.MORE_ENTRIES, choices=REFUSABLE)),
    "node_expect": _setting("list", "plan apply verify collect", {
        "verify": "connections that must work, or must not. See docs/losses.md#in-an-audit"},
        pin=Pin.MORE_ENTRIES, elements="raw"),
    "node_probe_expectations": _setting("bool", "plan apply", {}, default=True, pin=Pin.ON),
    "node_accept": _setting("list", "plan apply remove", {}, protects=False, harmless=_ACCEPTS_SHOWN),
    **{name: PlaybookVariable(kind, "", per_host=True, protects=True) for name, kind in (
        ("node_guard", "str"), ("kube_nat_guard", "str"), ("calico_nat_guard", "str"), ("node_expect_plans", "dict"),
        ("kube_nat_expect_plan", "str"), ("calico_nat_expect_plans", "dict"), ("node_ingress", "list"))},
    "node_name": PlaybookVariable("str", "verify", {
        "verify": "the name of a host in the cluster. If no Node has that name, its name in the inventory or an "
                  "address selects the Node"}, computed_default="its host name in lower case", per_host=True,
        may_be_empty=True),
    "node_calico_nat": PlaybookVariable("bool", "verify", {
        "verify": "switches the writing of Calico's rules on. An audit compares them if this is true, or if it is not "
                  "set and their list is, or the cluster has Calico"},
        per_host=True),
    "follow_kubeconfig": PlaybookVariable("path", "follow", {
        "follow": "kubeconfig that may create the account. With follow_context, it defaults to that of "
                  "nodenet_cluster_api or of the inventory plugin metal.nodenet.cluster"}, may_be_empty=True),
    "follow_token": PlaybookVariable("str", "follow", {"follow": "install this token, and create no account"},
                                     may_be_empty=True, is_secret=True),
    "follow_conntrack_timeouts": PlaybookVariable("dict", "follow", {"follow": "default here: those of kube-proxy"}),
    "follow_state": PlaybookVariable("str", "follow", {
        "follow": "absent removes the service and its token from the nodes. The account stays"},
        default="present", choices=("present", "absent")),
    "follow_context": PlaybookVariable("str", "follow", may_be_empty=True),
    **dict.fromkeys(("follow_state_dir", "node_state_dir"), PlaybookVariable("str", "follow")),
}
#: The variables that no role has.
PLAYBOOK_VARIABLES = frozenset(name for name in VARIABLES if name.startswith("nodenet_"))


def variables_of(*playbooks: str) -> frozenset[str]:
    """Return the variables that any of these playbooks reads."""
    return frozenset(name for name, variable in VARIABLES.items() if {*playbooks} & {*variable.playbooks.split()})
