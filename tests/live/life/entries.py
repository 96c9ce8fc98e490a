# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The floating IPs and egress entries of a life that name their pods, and announce their addresses."""

from __future__ import annotations

MAIL, SPARE, JOB, BACKUP = "mail/smtp-0", "mail/smtp-1", "billing/invoice-1", "backup/agent"
FLOATING = {4: "192.0.2.25", 6: "2001:db8:1::25"}


def egress_addresses(host):
    """Return the address of each pod on a node. That of ``BACKUP`` belongs to the second link."""
    return {JOB: f"192.0.2.4{host[-1]}", BACKUP: f"172.20.0.4{host[-1]}"}


def mappings(kind, endpoint=MAIL):
    """``kind``: ``all`` or ``some`` ports, or empty for no mappings."""
    ports = {"ports": [80, "53/udp"]} if kind == "some" else {}
    return [{"external": address, "endpoint": endpoint, "announce": True, "outgoing": True, **ports}
            for address in FLOATING.values() if kind]


def egress_entries(host):
    addresses = egress_addresses(host)
    return [{"from": "billing/invoice-*", "address": addresses[JOB], "announce": True},
            {"from": BACKUP, "address": addresses[BACKUP], "announce": True}]
