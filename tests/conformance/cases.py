# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recordings of kube-proxy: clusters, and the rules that it programmed for them.

``cases/README.md`` describes the files of a case. A larger collection of recordings is used as well if the environment
variable ``NODENET_CONFORMANCE`` names its folder. The recordings of nftables mode are in the folder ``nftables`` beside
it.
"""

from __future__ import annotations

import json
import os
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import (
    Cluster,
    Node,
    read_cluster,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_NAME_LABEL, PROXY_VERSIONS
from support.samples.builders import NEWEST, VERSIONS

_FAMILIES = {"ipv4": "v4", "ipv6": "v6"}

#: The version with the most recordings of nftables mode.
NFT_VERSION = "1.37"

_HERE = Path(__file__).resolve().parent


class Case(NamedTuple):
    """A recorded cluster."""

    name: str
    #: Its folder in the project, in the larger collection, or both. The latter has recordings of more versions.
    folders: tuple[Path, ...]

    @property
    def config(self) -> dict[str, Any]:
        """The interfaces of the node, and the options of kube-proxy."""
        return _load(self._file("config.json"))

    @property
    def versions(self) -> list[str]:
        """The kube-proxy versions with a recording."""
        return [version for version in VERSIONS if self.dump(version, "ipv4").exists()]

    @property
    def second_versions(self) -> list[str]:
        """The versions with a recording after a change of the cluster."""
        return [version for version in self.versions
                if self.dump(version, "ipv4", second=True).exists()]

    @property
    def keeps_old_rules(self) -> bool:
        """Whether the second recording has chains and comments that kube-proxy no longer needs.

        In clusters of more than 1,000 endpoints, kube-proxy removes them later.
        """
        return self.name.startswith("t")

    def objects(self, second: bool = False) -> list[dict[str, Any]]:
        """Return the objects as the recorded kube-proxy received them.

        The API server of the recording ignored label selectors. So kube-proxy received and programmed Services that
        belong to another proxy. Without their label, the collection programs them too.
        """
        items: list[dict[str, Any]] = _load(self._file(f"cluster{'2' if second else ''}.json"))["items"]
        for item in items:
            item["metadata"].get("labels", {}).pop(PROXY_NAME_LABEL, None)
        return items

    def dump(self, version: str, family: str, second: bool = False) -> Path:
        """Return the path of the output of iptables-save or ip6tables-save."""
        return self._file(f"{version}{'.2' if second else ''}.{_FAMILIES[family]}.rules")

    def nft_table(self, family: str, second: bool = False, version: str = NFT_VERSION) -> Path:
        """Return the path of kube-proxy's table in nftables mode, as nft prints it."""
        return self._file(f"{version}.nft{'.2' if second else ''}.{_FAMILIES[family]}")

    def conntrack(self, version: str) -> list[str] | None:
        """Return the arguments of the conntrack calls after the change; None if they were not recorded."""
        path = self._file(f"{version}.2.conntrack")
        return path.read_text(encoding="utf-8").splitlines() if path.exists() else None

    def _file(self, name: str) -> Path:
        """Return the path of a file in the first folder that has it."""
        paths = [folder / name for folder in self.folders]
        return next((path for path in paths if path.exists()), paths[0])


def all_cases(large: bool = False) -> list[Case]:
    """Return all cases by name. ``large``: also those in ``cases/large``, which take too long for most tests."""
    folders: dict[str, tuple[Path, ...]] = {}
    for collection in _folders(large):
        for path in collection.iterdir():
            if (path / "cluster.json").exists():
                folders[path.name] = (*folders.get(path.name, ()), path, collection.parent / "nftables" / path.name)
    return [Case(name, folders[name]) for name in sorted(folders)]


def ipvs_recordings() -> list[tuple[Case, str]]:
    """Return each case with each version that was recorded in IPVS mode."""
    return [(Case(path.parent.name, (path.parent,)), path.stem) for path in sorted(_HERE.glob("ipvs/*/*.ipvsadm-save"))]


def cluster_for(case: Case, version: str, second: bool = False) -> Cluster:
    """Return the cluster of a case as one kube-proxy version reads it."""
    return read_cluster(case.objects(second), PROXY_VERSIONS[version])


def options_for(case: Case, version: str) -> ProxyOptions:
    """Return the options of the recorded kube-proxy."""
    config = case.config
    node = _node(case)
    mode = config["detect_local"]
    return ProxyOptions(
        version=PROXY_VERSIONS[version],
        node_name=config["node"],
        zone=node.zone,
        node_ips=node.node_ips,
        local_addresses=local_addresses(case),
        nodeport_addresses=tuple(config["nodeport_addresses"]),
        localhost_nodeports=config["localhost_nodeports"],
        detect_local=mode,
        cidrs=tuple(node.pod_cidrs if mode == "node_cidr" else config["cluster_cidrs"]),
        interface=config.get(mode, "") if mode in ("bridge_interface", "interface_prefix") else "",
        masquerade_all=config["masquerade_all"],
        masquerade_bit=config["masquerade_bit"],
    )


def nft_options_for(case: Case, version: str) -> ProxyOptions:
    """Return the options of the recorded kube-proxy in nftables mode. It had the default mark."""
    return replace(options_for(case, version), masquerade_bit=14)


def local_addresses(case: Case) -> list[str]:
    """Return the addresses of the node, including loopback."""
    addresses = ["127.0.0.1", "::1"]
    for with_length in case.config["interfaces"].values():
        addresses += [text.split("/", 1)[0] for text in with_length]
    return addresses


def shared_folder() -> Path | None:
    """Return the folder with the larger collection of recordings; None if there is none."""
    given = os.environ.get("NODENET_CONFORMANCE")
    if given and not Path(given).is_dir():
        raise NotADirectoryError(f"NODENET_CONFORMANCE: {given} is not a directory")
    return Path(given) if given else None


def _folders(large: bool) -> list[Path]:
    folders = [_HERE / "cases", _HERE / "cases/large"] if large else [_HERE / "cases"]
    shared = shared_folder()
    return [*folders, shared] if shared else folders


def _node(case: Case) -> Node:
    cluster = read_cluster([raw for raw in case.objects() if raw["kind"] == "Node"], PROXY_VERSIONS[NEWEST])
    return cluster.nodes[case.config["node"]]


def _load(path: Path) -> Any:
    with path.open(encoding="utf-8") as stream:
        return json.load(stream)
