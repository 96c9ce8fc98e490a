---
breaking_changes:
  - >-
    All (can change rules) - A NAT address or port range that the CNI's own masquerading has overruled starts to work,
    because Calico's jump moves above that rule. Servers outside then see the address in your inventory. Run the review
    first, which shows this. To keep the old source, remove the NAT address. To keep the jump at the end, set
    ``insert_mode`` to ``append``.
minor_changes:
  - >-
    Modules - ``calico_masq``, ``floating_ip`` and ``service_loop_block`` warn about each entry that is without effect,
    and name the rule that wins and its program. The result ``entry_effects`` has the state of each entry.
bugfixes:
  - >-
    Modules - On a node without Felix, a jump to Calico's chains is no longer drift in a place with the same effect. A
    run could move it behind the CNI's masquerading, and so end a working NAT address.
