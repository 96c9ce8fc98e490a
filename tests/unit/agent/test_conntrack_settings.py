"""The follower computes the sysctls of connection tracking as kube-proxy does."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.conntrack_settings import (
    ConntrackOptions,
    other_sysctls,
    table_size,
)


@pytest.mark.parametrize(("options", "section", "version", "cpus", "size"), [
    ({}, None, "1.36", 2, 131072), ({}, None, "1.36", 32, 1048576), ({}, None, "1.36", 64, 1048576),
    ({}, None, "1.35", 64, 2097152), ({}, None, "None", 64, 1048576), ({}, {"maxPerCore": None}, "1.36", 8, 262144),
    ({}, {"maxPerCore": 0}, "1.36", 8, 0), ({}, {"maxPerCore": 1000, "min": 5000}, "1.36", 8, 8000),
    ({"max_per_core": 0}, {"maxPerCore": 1000}, "1.36", 8, 0), ({"min": 3000000}, None, "1.36", 8, 3000000)])
def test_the_size_of_the_table(options, section, version, cpus, size):
    assert table_size(ConntrackOptions(**options), section, version, cpus) == size


@pytest.mark.parametrize(("options", "timeouts", "section", "values"), [
    ({}, {}, None, {}), ({}, {"tcp_close_wait": "auto", "udp": "auto"}, None, {"tcp_timeout_close_wait": 3600}),
    ({}, {"tcp_close_wait": 0}, {"tcpEstablishedTimeout": "1h30m0s", "udpTimeout": "45s", "tcpBeLiberal": True},
     {"tcp_timeout_established": 5400, "udp_timeout": 45, "tcp_be_liberal": 1}),
    ({"tcp_be_liberal": False}, {"tcp_established": 9}, {"tcpCloseWaitTimeout": "0s", "tcpBeLiberal": True},
     {"tcp_timeout_established": 9})])
def test_variables_override_the_cluster(options, timeouts, section, values):
    assert other_sysctls(ConntrackOptions(**options), timeouts, section) == values
