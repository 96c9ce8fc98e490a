# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The head is compared with the base, also if the export is older. ``NODENET_CHAINS=50`` tries that many chains."""

from __future__ import annotations

import copy
import json
import os
import random

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.proposal.proposal import propose, read_manifests
from fuzz.budget import sample_size
from support.drivers.previews import previewed
from support.drivers.proposals import compared, manifest, named
from support.samples.running_workloads import LABELS, endpoints, export, service, workload

SHOP = [service(), workload()]
CART_LABELS = {"app": "cart", "tier": "back"}
CART = [service("cart", CART_LABELS), workload(name="cart", labels=CART_LABELS)]
CALICO = "crd.projectcalico.org/v1"


def lost(folder, items, base, head):
    """Return the subjects of the red entries of a whole preview, and of what is refused for lack of input."""
    report = previewed(folder, items, head, base, modules=("kube_nat_chains",))
    red = {subject for entry in report["entries"] if entry["loss"] for subject in entry["subjects"]}
    red |= {harm["subject"] for harm in report["verdict"]["harms"] if harm["ruling"] == "refused"
            and harm["kind"] == "unknown" and "differs from the base" in harm["text"]}
    assert report["verdict"]["refused"] == bool(red), report["verdict"]
    return red


def without_records(items):
    return [{**item, "metadata": {**item["metadata"], "annotations": {}}} for item in items]


@pytest.mark.parametrize("head", [CART[1:], CART[:1], [CART[0], workload(name="cart", labels={"app": "cart"})]])
def test_an_application_that_only_the_base_has_can_be_lost(tmp_path, head):
    assert lost(tmp_path, export(*SHOP), [*SHOP, *CART], [*SHOP, *head]) == {"default/cart"}


def test_the_first_note_has_the_number_of_objects_and_the_command(tmp_path):
    proposal = compared(tmp_path, export(*SHOP), [*SHOP, *CART], [*SHOP, CART[1]])
    assert proposal.notes[0].startswith("The export lacks 2 objects of the base")
    assert "Service default/cart, Deployment default/cart" in proposal.notes[0]
    assert "metal.nodenet.export" in proposal.notes[0]
    assert len(endpoints(proposal.before, "cart")) == 2
    assert named(proposal.before, "cart")["spec"]["clusterIP"] in proposal.placeholders


@pytest.mark.parametrize("items", [export(*SHOP), without_records(export(*SHOP))], ids=["recorded", "unrecorded"])
def test_a_recent_export_stays_as_it_is(tmp_path, items):
    autoscaler = manifest("HorizontalPodAutoscaler", "shop", "autoscaling/v2",
                          spec={"scaleTargetRef": {"name": "shop"}})
    base = [SHOP[0], workload(replicas=1), autoscaler, workload("Job", "once", {"app": "once"})]
    proposal = compared(tmp_path, items, base, [*base, *CART])
    assert proposal.before == items and not [note for note in proposal.notes if "export" in note]


def test_pods_of_another_repository_keep_a_service_alive(tmp_path):
    items = export(*SHOP, workload(name="canary"))
    assert lost(tmp_path, items, SHOP, SHOP[:1]) == set()


def test_a_label_of_an_operator_stays_on_old_pods(tmp_path):
    primary = service("primary", {"app": "shop", "role": "primary"})
    items = export(primary, workload(labels={"app": "shop", "role": "primary"}))
    base = [primary, workload(labels={"app": "shop", "track": "stable"})]
    assert lost(tmp_path, items, base, base[1:]) == {"default/primary"}


def with_spec(item, **spec):
    return {**item, "spec": {**item["spec"], **spec}}


NODE_PORT = {"type": "NodePort", "ports": [{**SHOP[0]["spec"]["ports"][0], "nodePort": 30080}]}
ADDRESS = {"clusterIP": named(export(*SHOP))["spec"]["clusterIP"]}


@pytest.mark.parametrize("claim", [NODE_PORT, ADDRESS], ids=["node port", "cluster IP"])
def test_two_services_with_one_address_can_both_be_lost(tmp_path, claim):
    items = [with_spec(item, **claim) if item["kind"] == "Service" else item for item in export(*SHOP)]
    cart = with_spec(CART[0], **claim)
    assert lost(tmp_path, items, [SHOP[1], cart, CART[1]], [cart]) == {"default/shop", "default/cart"}
    for base in ([cart, CART[1]], [SHOP[1]]):
        with pytest.raises(ClusterFileError, match="Service default/cart: spec.*To renew the export"):
            compared(tmp_path, items, base, [with_spec(cart, sessionAffinity="ClientIP")])


@pytest.mark.parametrize("name", ["shop", "admin"])
@pytest.mark.parametrize("others", [[], CART, [service("newer")]], ids=["recent", "old", "newer Service"])
@pytest.mark.parametrize("replicas", [1, 2])
def test_a_service_that_the_base_lacks_stays(tmp_path, name, others, replicas):
    items, base = export(service(name), workload()), [workload(replicas=replicas), *others]
    head = [workload(replicas=replicas, ports={"web": 8080}), *others]
    assert f"default/{name}" in lost(tmp_path, items, base, head)
    notes = compared(tmp_path, items, base, head).notes
    assert any(note.startswith(f"The base lacks Service default/{name}") and "To renew" in note for note in notes)


@pytest.mark.parametrize(("running", "base"), [
    (SHOP, [SHOP[0], workload(replicas=0)]),
    ([SHOP[0], workload(name="green", labels={"slot": "green", **LABELS})],
     [SHOP[0], workload(labels={"slot": "blue", **LABELS}, replicas=0), *CART]),
    (SHOP, [service(selector={"app": "shpo"}), SHOP[1]])], ids=["scaled up", "other repository", "other selector"])
def test_endpoints_that_only_the_export_has_can_be_lost(tmp_path, running, base):
    items = export(*running, workload(name="dns", labels={"app": "dns"}))
    head = [with_spec(base[0], ports=[{"name": "web", "port": 81, "targetPort": "http"}]), *base[1:]]
    assert lost(tmp_path, items, base, head) == {"default/shop"}
    assert "To renew the export" in compared(tmp_path, items, base, head).notes[0]
    assert lost(tmp_path, items, base, [*base, service("other")]) == set()


def test_a_head_that_does_not_fit_the_export_is_unknown_for_its_endpoints(tmp_path):
    base, head = ([service(ports=[{"name": "web", "port": port, "targetPort": "http"}]), workload(replicas=0)]
                  for port in (81, 82))
    remarks = compared(tmp_path, export(*SHOP), base, head).remarks
    assert [remark.subjects for remark in remarks if remark.lacks_input] == [("default/shop",)]


def test_a_port_that_the_base_has_moved_is_no_loss(tmp_path):
    moved = service(ports=[{"name": "web", "port": 81, "targetPort": "http"}])
    assert lost(tmp_path, export(*SHOP), [moved, SHOP[1]], [with_spec(moved, sessionAffinity="None"), SHOP[1]]) == set()


def test_endpoints_and_pools_follow_the_base(tmp_path):
    database = manifest("Service", "db", spec={"ports": [{"port": 5432}]})
    addresses = manifest("Endpoints", "db", subsets=[{"addresses": [{"ip": "203.0.113.5"}], "ports": [{"port": 5432}]}])
    assert lost(tmp_path, export(*SHOP), [database, addresses], [database]) == {"default/db"}
    pools = [manifest("IPPool", "pods", CALICO, spec={"cidr": "10.244.0.0/16", "natOutgoing": masquerades})
             for masquerades in (False, True)]
    proposal = compared(tmp_path, [*export(*SHOP), pools[0]], pools[1:], pools[:1])
    assert [change.action for change in proposal.changes] == ["changed"]


def test_without_pods_the_deletion_of_a_newer_service_is_refused(tmp_path):
    items = [item for item in export(*SHOP) if "Pod" not in (item["kind"], item["metadata"]["name"])]
    (remark,) = compared(tmp_path, items, CART, CART[1:]).remarks
    assert (remark.level, remark.lacks_input, remark.subjects) == ("unknown", True, ("default/cart",))


def from_api(folder, items, base, head):
    for name, documents in (("base.yml", base), ("head.yml", head)):
        (folder / name).write_text(yaml.safe_dump_all(documents))
    manifests = read_manifests([str(folder / "head.yml")], [], base=[str(folder / "base.yml")])
    return propose(items, manifests, is_current=True)


def test_with_the_api_the_worse_result_is_shown_and_the_other_losses_are_named(tmp_path):
    # The cluster lacks cart, and its pods of shop have a label that the base does not give them.
    labels = {"app": "shop", "track": "old"}
    items = export(service(selector=labels), workload(labels=labels))
    base = [service(selector={"app": "shop", "track": "new"}), workload(labels={"app": "shop", "track": "other"}),
            *CART]
    of_base = from_api(tmp_path, items, base, [*base[:2], CART[1]])
    assert endpoints(of_base.before, "cart") and "if the base is restored first" in of_base.notes[0]
    of_cluster = from_api(tmp_path, items, base, base[1:])
    assert endpoints(of_cluster.before) and "as the cluster is" in of_cluster.notes[0]
    both = from_api(tmp_path, items, base, [base[1], CART[1]])
    assert [(remark.level, remark.subjects) for remark in both.remarks] == [("loss", ("default/cart",))]
    assert endpoints(both.before) and not endpoints(both.after)


class Application:
    """The manifests of one application in a repository."""

    def __init__(self, name, chance):
        self.name, self.kind = name, chance.choice(["Deployment", "Deployment", "StatefulSet", "DaemonSet", "Rollout"])
        self.service_name = self.workload_name = name
        self.labels = {"app": name, "tier": "front"}
        self.selector, self.ports, self.target, self.port = dict(self.labels), {"http": 8080}, "http", 80
        self.replicas, self.policy, self.image, self.has_service, self.has_ingress = 2, "Cluster", "app:1", True, True
        self.ingress_port = 80

    def manifests(self):
        yield workload(self.kind, self.workload_name, self.labels, self.ports, self.image, replicas=self.replicas)
        if self.has_service:
            yield service(self.service_name, self.selector, internalTrafficPolicy=self.policy,
                          ports=[{"name": "web", "port": self.port, "targetPort": self.target}])
        backend = {"service": {"name": self.service_name, "port": {"number": self.ingress_port}}}
        yield manifest("Ingress", self.name, "networking.k8s.io/v1", spec={"defaultBackend": backend})

    def edit(self, chance, word):
        """Make an edit, harmful or not, and return its name."""
        labels = {"app": self.name, chance.choice(["tier", word]): word}
        number = chance.randrange(8000, 8100)
        edits = {"image": {"image": word}, "labels of pods": {"labels": labels}, "selector": {"selector": labels},
                 "labels of both": {"labels": labels, "selector": labels},
                 "selector of the pods": {"selector": self.labels}, "wider selector": {"selector": {"app": self.name}},
                 "port of pods": {"ports": {word: number}}, "port of both": {"ports": {word: number}, "target": word},
                 "target of the pods": {"target": next(iter(self.ports))}, "port": {"port": number},
                 "port of the Ingress": {"ingress_port": chance.choice([self.port, number])},
                 "replicas": {"replicas": chance.randrange(4)}, "Service": {"has_service": not self.has_service},
                 "policy": {"policy": "Local" if self.policy == "Cluster" else "Cluster"},
                 "name of the Service": {"service_name": f"{self.name}-{word}"},
                 "name of the workload": {"workload_name": f"{self.name}-{word}"}}
        name = chance.choice(sorted(edits))
        vars(self).update(edits[name])
        return f"{self.name}: {name}"


def commits(seed):
    """Yield the manifests of the first state and of 30 commits, each with its edits."""
    chance = random.Random(seed)
    applications = [Application(name, chance) for name in ("shop", "cart", "mail")]
    edits = []
    for number in range(31):
        yield copy.deepcopy([item for application in applications for item in application.manifests()]), edits
        edits = []
        for step in range(chance.randint(1, 2)):
            word, kind = f"w{number}x{step}", chance.random()
            if kind < 0.15:
                applications.append(Application(word, chance))
                edits.append(f"{word} is new")
            elif kind < 0.22 and len(applications) > 2:
                edits.append(f"{applications.pop(chance.randrange(len(applications))).name} is removed")
            else:
                edits.append(chance.choice(applications).edit(chance, word))


@pytest.mark.parametrize(("seed", "is_recorded"), [
    (seed, seed % 2 == 0) for seed in range(int(os.environ.get("NODENET_CHAINS", sample_size(2, 8))))])
@pytest.mark.slow
@pytest.mark.seeded
def test_an_export_from_before_30_commits_shows_the_losses_of_a_new_one(tmp_path, seed, is_recorded):
    (first, _edits), *later = commits(seed)
    # Another repository has these.
    others = [service("dns", {"app": "dns"}), workload(name="dns", labels={"app": "dns", "tier": "front"})]
    oldest = export(*first, *others) if is_recorded else without_records(export(*first, *others))
    base, history, losses, false_alarms = first, [], 0, 0
    for head, edits in later:
        history.append(edits)
        expected = lost(tmp_path, export(*base, *others), base, head)
        of_oldest = lost(tmp_path, oldest, base, head)
        assert of_oldest >= expected, history
        if of_oldest != expected:
            assert "To renew the export" in json.loads((tmp_path / "plan.json").read_text())["preview"]["notes"][0]
            false_alarms += not expected
        base, losses = head, losses + bool(expected)
    assert 4 <= losses <= 26 and false_alarms <= 10
