"""The follower computes the sysctls of connection tracking as kube-proxy does."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow import conntrack_settings
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.conntrack_settings import (
    ConntrackOptions,
    ConntrackSettings,
    other_sysctls,
    table_size,
)


@pytest.mark.parametrize(("options", "section", "version", "cpus", "size"), [
    ({}, None, "1.36", 2, 131072), ({}, None, "1.36", 32, 1048576), ({}, None, "1.36", 64, 1048576),
    ({}, None, "1.35", 64, 2097152), ({}, None, "None", 64, 1048576), ({}, {"maxPerCore": None}, "1.36", 8, 262144),
    ({}, {"maxPerCore": 0}, "1.36", 8, 0), ({}, {"maxPerCore": 1000, "min": 5000}, "1.36", 8, 8000),
    ({"max_per_core": 0}, {"maxPerCore": 1000}, "1.36", 8, 0), ({"min": 3000000}, None, "1.36", 8, 3000000),
    ({"min": 4000000}, None, "1.36", 64, 4000000), ({}, {"min": 4000000}, "1.36", 64, 4000000)])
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


def test_the_buckets_are_raised_also_if_the_table_is_large_enough(tmp_path, monkeypatch):
    """Files stand in for both settings, which belong to the whole machine."""
    size, buckets = tmp_path / "max", tmp_path / "hashsize"
    size.write_text("8000000")
    buckets.write_text("65536")
    monkeypatch.setattr(conntrack_settings, "_SYSCTL", f"{tmp_path}/{{}}")
    monkeypatch.setattr(conntrack_settings, "_BUCKETS", str(buckets))
    ConntrackSettings(ConntrackOptions(max_per_core=1, min=4000000), {}, print).apply({})
    assert (size.read_text(), buckets.read_text()) == ("8000000", "1000000")
