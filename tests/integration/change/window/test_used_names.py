# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plain name that stays in the inventory accepts only the loss for which it was first used."""


import pytest

pytestmark = pytest.mark.slow
NARROW = {"kube_nat_nodeport_addresses": ["192.0.2.0/24", "2001:db8::/64"]}


def test_a_later_loss_of_the_subject_is_refused(make_site):
    site = make_site("apply", hosts=1)
    site.set(node_accept=["shop/web"], **NARROW)
    # The same name on the command line does not renew it.
    site.write(nodenet_accept="shop/web").ok()
    site.export(without=["shop/web"])
    assert site.is_refused("are refused")
    site.write(nodenet_accept="shop/web").ok()
    assert site.hosts_with("shop/web") == []


def test_the_name_waits_for_its_loss_and_accepts_it_again_after_a_rollback(make_site):
    site = make_site("role", hosts=1)
    site.set(node_accept=["shop/web"])
    site.export(pod=6)
    site.write().ok()
    site.set(node_accept=["shop/web"], **NARROW)
    site.write().ok()
    narrowed = site.fleet.saves()
    site.fleet.playbook("rollback").ok()
    assert site.fleet.saves() != narrowed
    site.write().ok()
    assert site.fleet.saves() == narrowed

    site.export(without=["shop/web"])
    site.review().failed("are refused")
    (site.fleet.state_dir("node1") / "guard/accepted.json").write_text("{")
    assert site.is_refused("are refused")

    # A write without the name makes the nodes forget it.
    site.set(**NARROW)
    site.export(pod=7)
    site.write().ok()
    site.set(node_accept=["shop/web"], **NARROW)
    site.export(pod=7, without=["shop/web"])
    site.write().ok()
    assert site.hosts_with("shop/web") == []


def test_a_pattern_stays_valid(make_site):
    site = make_site("role", hosts=1)
    site.set(node_accept=["shop/*"], **NARROW)
    site.write().ok()
    site.export(without=["shop/web"])
    site.write().ok()
    assert site.hosts_with("shop/web") == []


def test_a_variable_that_the_command_line_hides_keeps_its_used_names(make_site):
    site = make_site("role", hosts=1)
    site.set(nodenet_accept=["shop/web"], **NARROW)
    site.write().ok()
    site.set(nodenet_accept=["shop/web"], kube_nat_masquerade_all=True, **NARROW)
    assert site.write(nodenet_accept="shop/other").ok().changed()
    site.export(without=["shop/web"])
    assert site.is_refused("are refused")
