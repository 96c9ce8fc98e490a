minor_changes:
  - Diagnosis - the last line of ``verify`` and the manual say "unverified paths" instead of "open ways". The keys of results are the same.
  - Diagnosis (explain) - the destination can be a node port on ``127.0.0.1``, ``[::1]`` or ``localhost``, if the source is a node or a pod with ``hostNetwork``.
bugfixes:
  - Diagnosis (explain) - a permanent neighbour entry of a pod is compared with the MAC address of its next hop, or named as not checked. A wrong one got a Yes.
  - Diagnosis (explain) - a name is looked up 20 times, and a DNS server gets 20 queries. If only some fail, the answer is "Not always".
  - Diagnosis - the counters ``UdpMemErrors``, ``XfrmInNoPols`` and ``Ip6InDiscards`` have the right meaning and advice.
breaking_changes:
  - Diagnosis - with ``nodenet_connect``, ``verify`` repeats each connection of a pod that fails, and tries it from other pods. If it keeps failing and no network policy denies it, the node is ``broken`` (``path-fails``). That was a note, or no finding.
