---
release_summary: >-
  ``explain`` and ``verify`` follow real packets to the place where they are lost, and a predicted Yes needs evidence
  for each step. The diagnosis of the pod network covers BGP and WireGuard, and shows one finding for each cause.
  Each tool, request and node has a time limit, and a guard rolls back also on a node where other programs change
  nftables all the time. The Calico modules can manage single entries, and the rules follow kube-proxy's feature gates.
  One switch makes a change window strict, and the collection writes the CI files that test a pull request with
  Molecule.
