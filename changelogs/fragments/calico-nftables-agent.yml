---
minor_changes:
  - Guards, rollbacks, restoring after a reboot or a flush, and ``follow`` work with Calico's nftables dataplane. A
    rollback restores only the modules' own parts of the tables ``calico``, and also undoes a switch of the dataplane.
  - The role ``node`` installs nft if ``calico_nat_dataplane`` is ``nftables``, and no iptables and ipset if no module
    needs them.
  - Last-applied configurations and rollback snapshots now have format 3, and cluster snapshots format 5. Older files
    and plans still work. If a guard that an older version has armed is still running, confirm that run or roll it back
    before you change the node.
