# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All kube-proxy versions can be selected in the module, the roles and the filter."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.sources import layout_of
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.modules import kube_nat_chains

_TOP = Path(__file__).parents[3]


def _yaml(path: str) -> Any:
    return yaml.safe_load((_TOP / path).read_text(encoding="utf-8"))


def test_option_layout_has_all_versions_and_defaults_to_detection() -> None:
    names = ["auto", *PROXY_VERSIONS]
    options = [yaml.safe_load(kube_nat_chains.DOCUMENTATION)["options"]["layout"]]
    for role in ("kube_nat", "prerequisites"):
        specs = _yaml(f"roles/{role}/meta/argument_specs.yml")["argument_specs"]
        options.append(specs["main"]["options"][f"{role}_layout"])
    # Without prerequisites_layout, kube_nat_layout applies.
    assert [option.get("default") for option in options] == ["auto", "auto", None]
    assert list(map(layout_of, names)) == names
    assert f"| {names[1]} to {names[-1]} |" in (_TOP / "docs/versions.md").read_text(encoding="utf-8")
