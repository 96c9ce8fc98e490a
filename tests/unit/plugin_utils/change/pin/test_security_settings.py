# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A security setting with a wrong type is an error. It never switches a check off."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.probes import call_of, probe_steps
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api_options import ApiOptions


def options(cluster: str = "", user: str = "", **api: object) -> ApiOptions:
    return ApiOptions({**api, "kubeconfig": "current-context: c\n"
                       "contexts: [{name: c, context: {cluster: c, user: u}}]\n"
                       f"clusters: [{{name: c, cluster: {{server: 'https://192.0.2.1', {cluster}}}}}]\n"
                       f"users: [{{name: u, user: {{{user}}}}}]\n"})


@pytest.mark.parametrize(("value", "verifies"), [("false", True), ("no", True), ("n", True), ("null", True),
                                                 ("true", False)])
def test_only_true_skips_the_verification(value: str, verifies: bool) -> None:
    assert options(f"insecure-skip-tls-verify: {value}").verifies_server is verifies


@pytest.mark.parametrize("value", ['"false"', '"true"', "flase", "1", "[no]"])
def test_another_type_is_an_error(value: str) -> None:
    with pytest.raises(ClusterFileError, match="cluster c: insecure-skip-tls-verify: .* is not a boolean"):
        options(f"insecure-skip-tls-verify: {value}")


@pytest.mark.parametrize(("cluster", "user", "message"), [
    ("certificate-authority: no", "", "certificate-authority: False is not a string"),
    ("proxy-url: []", "", "proxy-url: .. is not a string"), ("", "as: no", "user u: as: False is not a string"),
    ("", "exec: {command: x, provideClusterInfo: 'false'}", "provideClusterInfo: 'false' is not a boolean")])
def test_other_settings_are_not_dropped_or_switched_on(cluster: str, user: str, message: str) -> None:
    with pytest.raises(ClusterFileError, match=message):
        options(cluster, user)


def test_an_authority_in_the_options_is_used() -> None:
    assert options("insecure-skip-tls-verify: true", ca_cert="ca.crt").verifies_server


@pytest.mark.parametrize("value", ["", "maybe", "null", "[]"])
def test_an_unknown_word_in_the_environment_verifies(monkeypatch: pytest.MonkeyPatch, value: str) -> None:
    monkeypatch.setenv("K8S_AUTH_VERIFY_SSL", value)
    assert options().verifies_server


def test_a_probe_verifies_unless_it_says_false() -> None:
    probe = {"name": "web", "url": "https://192.0.2.1"}
    assert [call_of({**probe, "validate_certs": value}, "url").arguments["validate_certs"]
            for value in (None, "true", "false")] == [True, True, False]
    with pytest.raises(ValueError, match=r"nodenet_probes\[0\].validate_certs: '' is neither"):
        list(probe_steps([{**probe, "validate_certs": ""}]))


_NAMELESS = {"url": "https://shop.example/?key=made-up-secret"}


@pytest.mark.parametrize("probes", [_NAMELESS, [_NAMELESS]])
def test_the_error_for_an_invalid_probe_has_its_keys_and_no_value(probes):
    with pytest.raises(ValueError, match=r"the probe with the keys \['url'\]") as error:
        list(probe_steps(probes))
    assert "made-up-secret" not in str(error.value)
