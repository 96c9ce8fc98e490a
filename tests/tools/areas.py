# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The areas of the collection, and the tests that belong to each.

    areas.py AREA...   fails if an area is unknown
"""

from __future__ import annotations

import argparse
from fnmatch import fnmatchcase
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
#: In the order of their risk: a fault in the first ones changes the rules of a node.
AREAS = ("write", "change", "follow", "diagnose")
WRITERS = ("write", "change", "follow")

#: The first row with a matching pattern gives the areas of a file. A test runs in each of its areas.
#: "*" also matches "/".
TABLE: list[tuple[tuple[str, ...], str]] = [
    (("write",), """
        tests/integration/write/*  tests/conformance/render/*  tests/conformance/felix/test_*
        tests/conformance/test_kernel.py  tests/conformance/test_nftables_kernel.py  tests/unit/felix/*
        tests/unit/kube_proxy/*  tests/unit/netfilter/*  tests/unit/connection/*  tests/unit/support/*
        tests/unit/test_localnet.py  tests/unit/test_option_table.py
        tests/fuzz/test_objects.py  tests/fuzz/test_real_tools.py  tests/fuzz/test_saves.py
    """),
    (("change",), """
        tests/integration/change/*  tests/unit/agent/commit_confirm/*  tests/unit/plugin_utils/molecule/*
        tests/unit/plugin_utils/change/*  tests/unit/plugin_utils/preview/*  tests/conformance/felix/test_proposals.py
        tests/conformance/felix/test_previewed_manifests.py
    """),
    (("follow",), """
        tests/integration/follow/*  tests/unit/agent/follow/*  tests/conformance/test_follow.py
        tests/upgrade/test_follow_options.py
    """),
    (("diagnose",), """
        tests/integration/diagnose/*  tests/conformance/test_*  tests/conformance/calico_clusters/*
        tests/conformance/ipvs/*  tests/unit/diagnosis/*  tests/unit/test_state_parts.py  tests/fuzz/test_saved_files.py
        tests/unit/plugin_utils/diagnose/*
    """),
    (("follow", "diagnose"), "tests/upgrade/test_follow_and_audit.py"),
    (("change", "diagnose"), "tests/unit/plugin_utils/common/report/*  tests/unit/trace/*"),
    (WRITERS, "tests/unit/agent/*"),
]


def areas_of(path: str) -> tuple[str, ...]:
    """Return the areas of a test file, whose path is relative to the checkout. One that the table lacks has all."""
    for areas, patterns in TABLE:
        if any(fnmatchcase(path, pattern) for pattern in patterns.split()):
            return areas
    return AREAS


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("AREA", nargs="+", choices=AREAS)
    parser.parse_args()


if __name__ == "__main__":
    main()
