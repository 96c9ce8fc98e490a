---
bugfixes:
  - >-
    Follow - A changed endpoint needs far less CPU time, and is in force sooner, on a node with many UDP flows, such as
    those of DNS. Each update had parsed all of them twice. In nftables mode, the table is no longer read again after
    another program has changed other tables.
  - >-
    Modules - Stale flows are found faster on a node with many connections.
