# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads this node in check mode, also before the role ``prerequisites`` has installed its commands.

A missing command is replaced by that of kube-proxy or Felix, or else by requests to the kernel. What neither can read
is an error, and never counts as empty.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ..netfilter.errors import BackendError
from ..netfilter.kernel.backend import IptablesTools
from ..netfilter.kernel.nft import nft_tables
from ..netfilter.kernel.process import find_tool
from ..netfilter.kernel.without_commands import future_iptables, sets_in_kernel
from ..netfilter.model import IPV4, CurrentSet
from .from_kernel import KernelState

#: The packages that each dataplane needs.
_PACKAGES = {"iptables": ("iptables", "ipset"), "nftables": ("nftables",)}


class CheckModeState(KernelState):
    """The state of this node, as a real run will read it after it has installed the packages."""

    def __init__(self, lock_timeout: int = 10, read_only: bool = False) -> None:
        super().__init__(lock_timeout, read_only)
        self._missing_packages: set[str] = set()

    def package_warnings(self, dataplane: str) -> list[str]:
        """Return a warning for each package that a run in this dataplane has needed, and that the node lacks."""
        return [f"this node lacks the package {package}. A real run fails unless the role prerequisites or you "
                "install it first" for package in _PACKAGES[dataplane] if package in self._missing_packages]

    def sets(self, names: Iterable[str], needed: bool = True) -> dict[str, CurrentSet]:
        """Return those of these ipsets that exist, with their references. Other sets are not read."""
        wanted = tuple(names)
        if self._ipset().is_installed:
            return super().sets(wanted, needed)
        sets = self._once(("sets", wanted), lambda: {
            name: ipset for name in wanted for ipset in sets_in_kernel(name).values()})
        if wanted and needed:
            self._missing_packages.add("ipset")
        return sets

    def run_nft_list(self, family: str, name: str, chain: str = "") -> str | None:
        """Return the listing of a table or of one chain, as it is now; see ``Nft.list_table``."""
        if find_tool("nft"):
            return super().run_nft_list(family, name, chain)
        exists = f"{family} {name}" in nft_tables()
        # For an audit, the commands of kube-proxy and Felix are enough.
        if not (exists and self._read_only):
            self._missing_packages.add("nftables")
        if not exists:
            return None
        try:
            return self._borrowed().list_table(family, name, chain)
        except BackendError as error:
            raise BackendError(f"{error}, for example with metal.nodenet.prepare. Without it, table {family} {name} "
                               "cannot be read", missing=True) from None

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        return super()._read_sets() if self._ipset().is_installed else sets_in_kernel()

    def _find_tools(self, family: str) -> IptablesTools:
        try:
            return super()._find_tools(family)
        except BackendError as error:
            # No package is installed for IPv6 alone.
            if not error.missing or self._has_iptables():
                raise
        self._missing_packages.add("iptables")
        try:
            return self._borrowed().iptables(family, self._lock_timeout)
        except BackendError:
            return future_iptables(family)

    def _has_iptables(self) -> bool:
        try:
            super()._find_tools(IPV4)
        except BackendError:
            return False
        return True
