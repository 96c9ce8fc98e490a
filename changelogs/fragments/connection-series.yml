---
bugfixes:
  - >-
    Diagnosis (explain) - A Yes for a client outside the cluster needs all numbered connections of the printed command,
    and the answer says how many have arrived. The command takes at least four seconds. With another program on the
    client, the answer is marked as a prediction.
  - >-
    Diagnosis - ``explain`` spreads its connections and lookups over at least four seconds, and prints the time of the
    connections. ``verify`` spreads its DNS queries over 1.5 seconds. Sent at once, they missed outages that come in
    bursts.
  - >-
    Diagnosis - Real connections no longer lock a node out of an OpenSSH server. If a Service or its endpoints have the
    port 22 or 3306, ``explain`` connects three times, and ``verify`` never. If only the first connections or queries
    work, the answer says that a rate limit may have reacted to the test.
  - >-
    Diagnosis - If real full-sized packets are lost on a known node, ``large-packets-lost`` belongs to that node.
    ``explain`` named the node of the endpoint, and ``verify`` that of the sender.
minor_changes:
  - Diagnosis (explain) - ``Lost``, ``Cause`` and ``Fix`` stand above the path of the packet.
