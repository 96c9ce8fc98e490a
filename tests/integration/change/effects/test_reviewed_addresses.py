# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A review says what egress entries and the keys of mappings do, and refuses only their removal."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects.records import EFFECTS, NodeEffects
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import BY_CAUSE, Gate
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, egress_nat, floating_ip
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import judge_fleet
from support.drivers.planning import ForkedModules, changes_of
from support.fakes.kubelet import shown_name
from support.networks.cni_node import ADDRESSES
from support.networks.own_addresses import SOURCES, address_of, own_addresses

pytestmark = pytest.mark.slow

V4, SOURCE = ADDRESSES["ipv4"], SOURCES["ipv4"]
OFFICE = "203.0.113.99"
PARTNER = {"from": "billing/*", "to": [V4.outside], "address": SOURCE}
KEEP = {"from": V4.pool, "to": [OFFICE], "address": "keep"}
MAPPING = {"external": V4.floating_ip, "internal": address_of("billing/one")}
COMPLETE = {**MAPPING, "announce": True, "outgoing": True, "ports": [25, 587, "53/udp"]}
POOLS = [{"cidr": V4.pool, "masquerade": True}]


class Reviews:
    """Plans and writes the modules of one node."""

    def __init__(self, site, folder):
        self.site, self._folder = site, folder

    def _modules(self, lists):
        usual = {"families": ["ipv4"], "state_dir": str(self._folder / "state"), "remember": True, "node_name": "node1"}
        cluster = {"cluster": str(self.site.cluster)}
        options = {"calico_masq": {"pools": lists.get("pools")}, "service_loop_block": {"cidrs": lists.get("cidrs")},
                   "floating_ip": {"mappings": lists.get("mappings"), "pod_networks": [V4.pool]},
                   "egress_nat": {"entries": lists.get("entries"), **cluster}}
        return ForkedModules(self.site.node, {name: {**usual, **options[name]} for name in MODULE_ORDER
                                              if name in options and next(iter(options[name].values())) is not None})

    def write(self, **lists):
        return self._modules(lists).results(check=False)

    def task(self, module, **options):
        """Return the result of a user's task with the default refusal."""
        return self.site.node.module(module=module, families=["ipv4"], state_dir=str(self._folder / "state"),
                                     default_refusal={}, check=True, **options)

    def plan(self, **lists):
        return self._modules(lists).plan()


@pytest.fixture
def reviews(tmp_path):
    with own_addresses(tmp_path) as site:
        yield Reviews(site, tmp_path)


def judged(plan, *accepted):
    return judge_fleet([changes_of(plan, "node1", Gate([BY_CAUSE], accepted))])


def summary(plan):
    """Return the summary as one line, and the refused subjects."""
    fleet = judged(plan)
    text = " ".join(word for line, _is_red in terminal_lines(fleet.entries) for word in line.split())
    return text, {harm.subject for harm in fleet.verdict.refused}


def effects(plan):
    return {effect.entry: effect.reason or effect.state.value
            for effect in NodeEffects.from_text(plan.outlook[EFFECTS]).entries}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", ["kindnet", "flannel"])
def test_to_add_egress_entries_passes_and_to_remove_them_needs_their_names(tmp_path, cni):
    """kindnet masquerades in a table of its own, and flannel in iptables."""
    names = {f"billing/* (to {V4.outside})", f"{V4.pool} (to {OFFICE})"}
    with own_addresses(tmp_path, cni) as site:
        reviews = Reviews(site, tmp_path)
        plan = reviews.plan(entries=[PARTNER, KEEP])
        text, refused = summary(plan)
        assert not refused and effects(plan) == dict.fromkeys(names, "in_effect")
        assert f"+ egress entry billing/* (to {V4.outside}): {SOURCE}" in text
        assert f"servers see {SOURCE} instead of the node's address in connections to {V4.outside}" in text
        reviews.write(entries=[PARTNER, KEEP])
        plan = reviews.plan(entries=[])
        assert summary(plan)[1] == names
        assert not judged(plan, *judged(plan).verdict.exact_names).verdict.refused
        assert [harm.subject for harm in judged(plan, "billing/*").verdict.refused] == [f"{V4.pool} (to {OFFICE})"]
        assert "refuse" in site.run(egress_nat, entries=[KEEP], refuse=["losses"])["msg"]


ONE = {"from": "billing/one", "to": [V4.outside], "address": V4.node}


def test_an_edit_that_takes_connections_from_another_entry_is_refused(reviews):
    def losers(*entries):
        return summary(reviews.plan(entries=list(entries), pools=POOLS))[1]

    reviews.write(entries=[PARTNER], pools=POOLS)
    assert losers(ONE, PARTNER) == {f"billing/* (to {V4.outside})"}
    assert not losers(PARTNER, ONE)
    assert not losers({**ONE, "address": SOURCE}, PARTNER)
    reviews.write(entries=[ONE, PARTNER])
    assert losers(PARTNER, ONE) == {f"billing/one (to {V4.outside})"}


def test_any_edit_that_leaves_an_egress_entry_without_effect_is_refused(reviews):
    lists, name = {"entries": [ONE], "mappings": [MAPPING]}, f"billing/one (to {V4.outside})"
    reviews.write(**lists)
    hidden = {**lists, "mappings": [{**MAPPING, "announce": True, "outgoing": True}]}
    text, refused = summary(reviews.plan(**hidden))
    assert refused == {name} and "without effect after this run" in text and "takes its connections" in text
    reviews.write(**hidden)
    assert not summary(reviews.plan(**{**hidden, "entries": [ONE, KEEP]}))[1]
    plan = reviews.plan(entries=[{**ONE, "to": ["10.244.2.5"]}])
    assert "all its destinations count as inside the cluster" in effects(plan).values()


def test_the_pods_of_a_node_decide_whether_one_on_a_bridge_is_gone(reviews):
    def place():
        plan = reviews.plan(mappings=[], entries=[])
        return plan.outlook["pods"][MAPPING["internal"]], summary(plan)[1]

    pods = reviews.site.network.cni.pods
    with shown_name(pods["two"].network, "billing/two", [address_of("billing/two")]):
        with shown_name(pods["one"].network, "billing/one", [MAPPING["internal"]]):
            reviews.write(mappings=[MAPPING], entries=[ONE])
            assert place() == ("here", {V4.floating_ip, f"billing/one (to {V4.outside})"})
        reviews.site.network.cni.remove_pod("one")
        assert place() == ("absent", set())


def test_an_edit_must_not_put_a_floating_ip_into_a_pool_that_gives_addresses(reviews):
    pooled = {**MAPPING, "external": "10.245.0.9"}

    def refused(*pools, mappings=(pooled,)):
        return summary(reviews.plan(pools=[*POOLS, *pools], mappings=list(mappings)))[1]

    pool = {"cidr": "10.245.0.0/16", "masquerade": True}
    reviews.write(pools=POOLS)
    assert refused(mappings=[{**MAPPING, "external": "10.244.9.9"}]) == {"10.244.9.9"}
    assert "10.244.9.9" in reviews.task(floating_ip, mappings=[{**MAPPING, "external": "10.244.9.9"}])["msg"]
    reviews.write(mappings=[pooled])
    plan = reviews.plan(pools=[*POOLS, pool])
    text, subjects = summary(plan)
    assert subjects == {"10.245.0.9"} and "a pod can get 10.245.0.9 from 10.245.0.0/16" in text
    assert not judged(plan, *judged(plan).verdict.exact_names).verdict.refused
    assert "10.245.0.9" in reviews.task(calico_masq, pools=[*POOLS, pool])["msg"]
    assert not refused({**pool, "masquerade": False})
    assert not refused({"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "off"},
                        "spec": {"cidr": pool["cidr"], "natOutgoing": True, "disabled": True}})
    # Neither another edit nor a repair is refused for what the node has already.
    reviews.write(pools=[*POOLS, pool])
    assert not refused(pool, mappings=[pooled, {**MAPPING, "internal": address_of("billing/two")}])
    reviews.site.node.exec("sh", "-c", "iptables -t nat -F cali-fip-dnat; ipset flush")
    assert not refused(pool)


def test_a_new_pod_of_an_earlier_entry_takes_nothing_from_a_later_one(reviews):
    entries = [PARTNER, {"from": V4.pool, "address": V4.node}]
    reviews.write(entries=entries)
    reviews.site.network.node.exec("nft", "flush chain ip nodenet egress; add rule ip nodenet egress "
                                   f'ip saddr {V4.pool} snat to {V4.node} fully-random comment "{V4.pool}"')
    text, refused = summary(reviews.plan(entries=entries))
    assert not refused and "LOSS" not in text


def test_to_keep_addresses_is_refused_for_all_destinations_and_for_connections_in_use(reviews):
    def refused(**keys):
        return summary(reviews.plan(pools=POOLS, entries=[{"from": "billing/*", "address": "keep", **keys}]))[1]

    reviews.write(pools=POOLS)
    assert refused() == {"billing/* (to the outside)"} and not refused(to=[V4.outside])
    assert reviews.site.seen_as("one", V4.outside) == V4.node
    assert refused(to=[V4.outside]) and not refused(to=[OFFICE])


def test_pods_that_leave_an_entry_are_neither_a_loss_nor_drift(reviews):
    reviews.write(entries=[PARTNER])
    for pod in ("one", "two"):
        reviews.site.network.cni.remove_pod(pod)
        text, refused = summary(reviews.plan(entries=[PARTNER]))
        assert not refused and "other pods" in text and "drift" not in text and "LOSS" not in text


def test_an_entry_is_without_effect_behind_an_earlier_entry_or_chain(reviews):
    entries = [{"from": "billing/one", "address": "keep"}, {"from": "billing/two", "address": "keep"}, PARTNER, KEEP,
               {"from": "shop/*", "to": [OFFICE], "address": SOURCE}]
    result = reviews.site.run(egress_nat, check=True, entries=entries, families=["ipv4"])
    # The next pod of billing gets the third entry.
    assert {effect["entry"]: effect["reason"] for effect in result["entry_effects"] if effect["reason"]} == {
        f"shop/* (to {OFFICE})": f"the egress entry {V4.pool} (to {OFFICE}) comes first, and takes its connections"}
    reviews.site.node.exec("nft", "table ip site { chain out { type nat hook postrouting priority 80; masquerade; }; }")
    [effect] = reviews.site.run(egress_nat, entries=[PARTNER], families=["ipv4"])["entry_effects"]
    assert f"see the node's address instead of {SOURCE}, because" in effect["reason"] and "site" in effect["reason"]
    assert reviews.site.seen_as("one", V4.outside) == V4.node


def test_a_pool_keeps_its_effect_beside_entries_that_choose_other_sources(reviews):
    reviews.write(pools=POOLS)
    lists = {"pools": POOLS, "mappings": [COMPLETE], "cidrs": ["10.96.0.0/12"],
             "entries": [PARTNER, {"from": V4.pool, "address": "keep"}]}
    plan = reviews.plan(**lists)
    text, refused = summary(plan)
    assert refused == {f"{V4.pool} (to the outside)"} and set(effects(plan).values()) == {"in_effect"}
    assert "connections get through only to ports 25/tcp, 587/tcp, 53/udp" in text and "does not have" not in text
    reviews.write(**lists)
    assert not any(result["changed"] for result in reviews.write(**lists).values())


def test_each_key_of_a_mapping_is_one_edit(reviews):
    reviews.write(mappings=[MAPPING])
    plan = reviews.plan(mappings=[{**MAPPING, "ports": [25]}])
    text, refused = summary(plan)
    assert refused == {V4.floating_ip} and "ports all → 25/tcp node1 connections to all ports but 25/tcp are" in text
    assert {change["destination"] for change in plan.results["floating_ip"]["traffic"]["changes"]} == {
        f"{V4.floating_ip}:0-24,26-65535", V4.floating_ip}
    reviews.write(mappings=[{**MAPPING, "ports": [25]}])
    text, refused = summary(reviews.plan(mappings=[COMPLETE]))
    assert not refused and text.count("~ floating IP") == 3
    reviews.write(mappings=[COMPLETE])
    accepting = []
    for edit in ({"announce": False}, {"outgoing": False}, {"ports": [25, "53/udp"]}, {"ports": [25, 587]}):
        plan = reviews.plan(mappings=[{**COMPLETE, **edit}])
        text, refused = summary(plan)
        assert refused == {V4.floating_ip} and text.count("LOSS") == text.count("~ floating IP") == 1
        assert judged(plan, *accepting).verdict.refused
        accepting += judged(plan).verdict.exact_names
        assert not judged(plan, *accepting).verdict.refused and not judged(plan, V4.floating_ip).verdict.refused


def test_a_floating_ip_is_without_effect_if_one_of_its_keys_is(reviews):
    def reason(rules):
        reviews.site.node.exec("nft", f"table ip site {{}}; delete table ip site; table ip site {{ {rules} }}")
        result = reviews.site.run(floating_ip, check=True, mappings=[COMPLETE], families=["ipv4"])
        return result["entry_effects"][0]["reason"]

    assert reason("") == ""
    assert reason("chain a { type filter hook forward priority 0; tcp dport 587 drop; };").startswith("at port 587/tcp")
    assert reason("chain a { type nat hook postrouting priority 80; masquerade; };").startswith("outgoing: servers")
    assert reason(f"chain a {{ type nat hook prerouting priority -150; tcp dport 22 dnat to {MAPPING['internal']}; }};"
                  ).startswith("port 22/tcp is open")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("port", "reasons"), [
    (4789, [(COMPLETE, ""), ({**MAPPING, "outgoing": True}, ""), ({**MAPPING, "ports": [25]}, ""),
            ({**MAPPING, "ports": [25, "4789/udp"]}, "at port 4789/udp")]),
    (123, [({**MAPPING, "ports": [25]}, ""),
           ({**MAPPING, "outgoing": True, "ports": [25]}, "outgoing: servers outside at port 123")])])
def test_the_untracked_port_of_a_tunnel_takes_no_effect_away(reviews, port, reasons):
    reviews.site.node.iptables("-t", "raw", "-A", "PREROUTING", "-p", "udp", "--dport", str(port), "-j", "NOTRACK")
    for mapping, reason in reasons:
        [effect] = reviews.site.run(floating_ip, check=True, mappings=[mapping], families=["ipv4"])["entry_effects"]
        assert effect["reason"].startswith(reason) and (effect["state"] == "in_effect") == (not reason), effect
    [effect] = reviews.site.run(egress_nat, check=True, entries=[PARTNER], families=["ipv4"])["entry_effects"]
    assert (effect["state"] == "in_effect") == (port == 4789), effect


def test_an_announced_address_loses_no_untracked_packets(reviews):
    reviews.site.node.iptables("-t", "raw", "-A", "PREROUTING", "-p", "udp", "--dport", "4789", "-j", "NOTRACK")
    plan = reviews.plan(mappings=[{**MAPPING, "announce": True}])
    assert not judged(plan).verdict.harms, summary(plan)[0]


def test_to_restore_the_table_is_no_loss(reviews):
    lists = {"pools": POOLS, "mappings": [COMPLETE], "entries": [PARTNER, KEEP]}
    reviews.write(**lists)
    reviews.site.node.exec("nft", "delete table ip nodenet")
    plan = reviews.plan(**lists)
    assert not judged(plan).verdict.harms
    for result in (plan.results["floating_ip"], plan.results["egress_nat"]):
        assert not result["traffic"]["losses"] and "not an address" not in str(result.get("warnings"))
