---
bugfixes:
  - Modules - Chains that a kubelet has left in the old iptables backend give a warning, and no longer stop a write.
  - Modules - ``kube_nat_chains`` warns if it removes the rule that protects a node with ``route_localnet``.
  - Modules - ``calico_masq`` deletes the UDP flows with an earlier ``nat_outgoing_address`` that has left the node.
  - Modules - A member with ``nomatch`` in a set of the collection is repaired, and no longer stops runs and healing.
  - Roles - ``node``, ``kube_nat`` and ``calico_nat`` take all their variables as role parameters, also with a suffix.
  - Roles - An invalid choice, number or boolean for a later module stops a node before its first write.
