---
minor_changes:
  - >-
    verify - with ``nodenet_connect``, an existing pod of each node connects to pods on three other nodes, asks the
    cluster's DNS and tries full-sized packets. This finds filters between nodes, faulty checksum offload and MTU black
    holes, which show in the state of no node.
  - >-
    verify - ``verify.html`` and ``verify.json`` have a matrix of the nodes, with predicted and measured connections
    between their pods, and the causes.
  - >-
    explain - ``nodenet_connect`` tries each endpoint and names those that fail, and tries full-sized packets in both
    directions. It sends nothing to link-local and metadata addresses.
bugfixes:
  - >-
    explain - the result ``answer`` is no longer ``yes`` if the real connection has failed, and a connection that a
    sidecar of the source pod accepts no longer counts as a success.
  - >-
    connection_probe - the DNS query asks for the name of the server's own address. The cluster's DNS passed the earlier
    query on to other servers, so it could look dead in a cluster without access to them.
