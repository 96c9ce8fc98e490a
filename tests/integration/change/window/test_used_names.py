# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plain name that stays in the inventory accepts only the loss for which it was first used."""

from contextlib import ExitStack

import pytest
from support.networks.reviewed_site import HOSTS, Site

pytestmark = pytest.mark.play
NARROW = {"kube_nat_nodeport_addresses": ["192.0.2.0/24", "2001:db8::/64"]}


@pytest.mark.parametrize("way", [pytest.param("role", marks=pytest.mark.ci), "apply"])
def test_a_later_loss_of_the_subject_is_refused(tmp_path, way):
    with ExitStack() as stack:
        site = Site(stack, tmp_path, way)
        site.set(node_accept=["shop/web"], **NARROW)
        site.write().ok()
        site.export(without=["shop/web"])
        assert site.is_refused("are refused")
        site.write(nodenet_accept="shop/web").ok()
        assert site.hosts_with("shop/web") == []


def test_the_name_waits_for_its_loss_and_accepts_it_again_after_a_rollback(tmp_path):
    with ExitStack() as stack:
        site = Site(stack, tmp_path, "role")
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
        for host in HOSTS:
            (site.fleet.state_dir(host) / "guard/accepted.json").write_text("{")
        assert site.is_refused("are refused")

        # A write without the name makes the nodes forget it.
        site.set(**NARROW)
        site.export(pod=7)
        site.write().ok()
        site.set(node_accept=["shop/web"], **NARROW)
        site.export(pod=7, without=["shop/web"])
        site.write().ok()
        assert site.hosts_with("shop/web") == []


def test_a_pattern_stays_valid(tmp_path):
    with ExitStack() as stack:
        site = Site(stack, tmp_path, "role")
        site.set(node_accept=["shop/*"], **NARROW)
        site.write().ok()
        site.export(without=["shop/web"])
        site.write().ok()
        assert site.hosts_with("shop/web") == []


def test_the_same_name_on_the_command_line_does_not_renew_it(tmp_path):
    with ExitStack() as stack:
        site = Site(stack, tmp_path, "role")
        site.set(node_accept=["shop/web"], **NARROW)
        site.write(nodenet_accept="shop/web").ok()
        site.export(without=["shop/web"])
        assert site.is_refused("are refused")


def test_a_variable_that_the_command_line_hides_keeps_its_used_names(tmp_path):
    with ExitStack() as stack:
        site = Site(stack, tmp_path, "role")
        site.set(nodenet_accept=["shop/web"], **NARROW)
        site.write().ok()
        site.set(nodenet_accept=["shop/web"], kube_nat_masquerade_all=True, **NARROW)
        assert site.write(nodenet_accept="shop/other").ok().changed()
        site.export(without=["shop/web"])
        assert site.is_refused("are refused")
