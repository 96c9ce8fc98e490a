# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The backends of iptables, as options name them."""

from __future__ import annotations

NFT = "nft"
LEGACY = "legacy"
BACKENDS = (NFT, LEGACY)
#: The value of the option ``backend`` that asks for detection.
AUTO = "auto"
