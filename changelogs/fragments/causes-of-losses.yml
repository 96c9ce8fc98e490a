---
minor_changes:
  - Diagnosis - with real packets, a loss gets its cause. Its node or pod traces the packet again as it was seen there,
    and reads the kernel's drop counters. ``verify.json`` has the format 4.
  - Diagnosis (explain) - the routes and rules inside the pods at both ends are a part of the path. The source's kernel
    chooses the address and interface of a real connection.
  - Diagnosis (explain) - the destination can be ``DNS-NAME:PORT``. The source resolves it with its own ``resolv.conf``.
bugfixes:
  - Diagnosis (explain) - an abandoned sandbox, two pods with one address, and a sidecar without a listener behind it no
    longer get a Yes. The result for full-sized packets names the endpoints that were tested.
  - Diagnosis - a bandwidth limit is no longer taken for an MTU, and checksum offload is advised only for a tunnel.
  - Diagnosis - watchers see packets leave on a macvlan uplink and on a VLAN without offload. They also follow many UDP
    connections on kernels before 6.9.
