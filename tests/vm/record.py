# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Records kube-proxy in IPVS mode: ``tests/tools/vm.sh env -C tests python -m vm.record CASE:VERSION ...``."""

from __future__ import annotations

import sys
import tempfile
from pathlib import Path

from conformance.cases import Case
from live.kube_proxy import Proxy, configuration_of, kube_proxy
from support.fakes.cluster_api import cluster_api
from support.harness.node import node
from support.harness.waiting import wait_until


def record(name, version, folder):
    target = Path(__file__).parents[1] / "conformance/ipvs" / name
    case, proxy = Case(name, (target,)), Proxy(version, "ipvs")
    with node() as one, cluster_api(one, folder / "pki") as api:
        for link, addresses in case.config["interfaces"].items():
            one.ip("addr", "add", *addresses, "dev", link) if link == "lo" else one.add_interface(link, addresses)
        one.exec("modprobe", "-a", "nf_conntrack", "ip_vs")
        api.replace(case.objects())
        with kube_proxy(one, proxy, folder, case.config["node"], **configuration_of(case)):
            wait_until(lambda: all("KUBE-IPVS-FILTER -m" in text for text in one.saves().values()),
                       "both families have rules", 300)
            for suffix, text in {"iptables-save": one.save("ipv4"), "ip6tables-save": one.save("ipv6"),
                                 "ipset-save": one.exec("ipset", "save"), "ipvsadm-save": one.exec("ipvsadm", "-Sn"),
                                 "ip-addr": one.ip("-o", "addr")}.items():
                (target / f"{proxy.layout}.{suffix}").write_text(text)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as top:
        for argument in sys.argv[1:]:
            record(*argument.split(":"), Path(top))
            print(argument, flush=True)
