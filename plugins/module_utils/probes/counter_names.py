# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The kernel's drop counters, and what each one means. Those of protocols have the names that ``nstat`` shows."""

from __future__ import annotations

QUEUE_DROPS, QUEUE_LENGTH, TC_DROPS = "qdisc dropped", "qdisc backlog", "filter dropped"
#: It counts no drops, but shows whether a queue lets anything pass.
QUEUE_SENT = "qdisc sent"
#: By the column of /proc/net/dev, and by the attribute of netlink.
LINK_COLUMNS = {3: "RX errors", 4: "RX dropped", 11: "TX errors", 12: "TX dropped"}
OF_CONNTRACK = {4: "conntrack invalid", 9: "conntrack insert_failed", 10: "conntrack drop"}
#: These rise if a packet exceeds an MTU, too.
OF_MTU = ("IpFragFails", "Ip6FragFails", "IpOutDiscards", "Ip6OutDiscards", *LINK_COLUMNS.values())

_QUEUE = ("Check it with `tc -s qdisc`. For a pod, the annotations kubernetes.io/ingress-bandwidth and "
          "egress-bandwidth set such a limit. Its burst must hold a full-sized packet")
_IPSEC = ("Compare `ip xfrm policy` and `ip xfrm state` at both ends. Add policies that are missing, and delete those "
          "that are left over")
_DAMAGE = "Check the sender's checksum offload (ethtool -k), and rules or programs that rewrite packets on the way"
_DISCARDS = "the kernel's log for a full neighbour table or a lack of memory, and the programs of cgroups"

#: Names, what happens to a packet, and the fix. One drop can raise several counters, so the specific ones are first.
_GROUPS = (
    ([QUEUE_DROPS], "the queue {queue} on {link} drops it", _QUEUE),
    ([QUEUE_LENGTH], "the queue {queue} on {link} holds it back", _QUEUE),
    ([TC_DROPS], "a tc filter on {link} drops it", "Check it with `tc -s filter`. It can be a network policy"),
    (["XfrmInPolBlock", "XfrmOutPolBlock"], "an IPsec policy blocks it", _IPSEC),
    (["XfrmOutNoStates", "XfrmInNoStates", "XfrmOutStateExpired", "XfrmInStateExpired", "XfrmOutStateInvalid",
      "XfrmInStateInvalid", "XfrmAcquireError"], "IPsec has no valid security association for it", _IPSEC),
    (["XfrmInTmplMismatch", "XfrmInStateMismatch"], "it is not encrypted as the IPsec policies demand", _IPSEC),
    (["XfrmInNoPols"], "it arrives encrypted, but IPsec has no policy for it", _IPSEC),
    (["XfrmInStateProtoError", "XfrmInStateSeqError", "XfrmInStateModeError", "XfrmInHdrError", "XfrmInError",
      "XfrmOutStateProtoError", "XfrmOutStateSeqError", "XfrmOutStateModeError", "XfrmOutBundleGenError",
      "XfrmOutPolError", "XfrmOutError", "XfrmFwdHdrError"], "IPsec fails to process it", _IPSEC),
    (["TcpInCsumErrors", "UdpInCsumErrors", "Udp6InCsumErrors", "IpExtInCsumErrors"], "its checksum is wrong", _DAMAGE),
    (["IpExtInTruncatedPkts", "Ip6InTruncatedPkts"], "it is shorter than its header says", _DAMAGE),
    (["IpInHdrErrors", "Ip6InHdrErrors"], "its TTL has run out, or its IP header is invalid",
     "Check for a routing loop, and for sysctls and rules that set the TTL or rewrite the header"),
    (["TcpExtIPReversePathFilter"], "the reverse path filter drops it",
     "Correct the route to its source, or set rp_filter to 2 (loose) on the interface on which it arrives"),
    (["TcpExtListenOverflows", "TcpExtTCPReqQFullDrop"], "the queue of the listening socket is full",
     "Check why the program does not accept its connections. `ss -lnt` shows the queue"),
    (["UdpRcvbufErrors", "Udp6RcvbufErrors"], "the buffer of the socket is full",
     "Check why the program does not read its socket. `ss -lnum` shows the buffer"),
    (["UdpMemErrors", "Udp6MemErrors"], "the UDP sockets of the whole machine have used up their memory",
     "Compare `mem` of UDP in /proc/net/sockstat with the node's net.ipv4.udp_mem. Raise that limit, or find the "
     "sockets that hold the memory: `ss -uam`, also in other pods"),
    (["UdpNoPorts", "Udp6NoPorts"], "no socket has its UDP port",
     "Check the port of the program or tunnel that should receive it: `ss -lnu`"),
    (["TcpExtTCPMD5NotFound", "TcpExtTCPMD5Failure", "TcpExtTCPMinTTLDrop"],
     "the socket demands a signature or a higher TTL", "Check the socket options of the program"),
    (["conntrack insert_failed"], "its conntrack entry clashes with another one",
     "Check whether source NAT has run out of ports: `conntrack -L`"),
    (["conntrack drop"], "conntrack cannot create its entry",
     "Compare net.netfilter.nf_conntrack_count with nf_conntrack_max"),
    (["IpFragFails", "Ip6FragFails"], "it exceeds the MTU of its route", "Compare the MTUs of `ip link`"),
    (["IpExtInNoRoutes", "Ip6InNoRoutes", "IpOutNoRoutes", "Ip6OutNoRoutes"], "there is no route for it",
     "Check `ip route get` for its destination, and for that of a tunnel"),
    (["IpInAddrErrors", "Ip6InAddrErrors"], "it is for another host, and is not forwarded",
     "Check the addresses there, and the sysctls for forwarding"),
    (list(LINK_COLUMNS.values()), "the link {link} drops it",
     "Check `ip -s -s -d link`: the state and MTU of both ends, and for a tunnel its FDB and its route"),
    (["conntrack invalid"], "conntrack takes it for invalid",
     "Check that request and reply both pass this place, and that nothing damages them on the way"),
    (["TcpInErrs", "UdpInErrors", "Udp6InErrors", "TcpExtListenDrops"], "TCP or UDP refuses it",
     "Check socket filters, also those of cgroups, and programs that rewrite packets on the way"),
    (["IpInDiscards", "IpOutDiscards"], "IP discards it", f"Check {_DISCARDS}"),
    (["Ip6InDiscards", "Ip6OutDiscards"], "IP discards it",
     f"Check whether the sysctl disable_ipv6 is set for the link. Otherwise, check {_DISCARDS}"),
)
MEANINGS = {name: (text, fix) for names, text, fix in _GROUPS for name in names}
#: No trace predicts these drops.
BEYOND_MODEL = {name for name, (_text, fix) in MEANINGS.items() if fix in (_QUEUE, _IPSEC, _DAMAGE)}
