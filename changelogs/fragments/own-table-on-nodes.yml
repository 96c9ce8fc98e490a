minor_changes:
  - Change windows - a rollback restores the table ``nodenet`` and the announcements of floating IPs, also beside a running Felix. An egress entry comes back only for the pods that still have their addresses.
  - Roles (persistence) - healing restores the table ``nodenet`` and announcements, and ends the egress entry of a pod that is gone.
  - Roles (prerequisites) - the role installs nftables on hosts with egress entries, or with floating IPs that have ``announce``, ``outgoing`` or ``ports``.
  - Follow - the follower updates egress entries and the keys of floating IPs when Pods or Nodes change. For pods, set ``nodenet_follow_floating_ips``. Run the playbook ``follow`` again before you use them, because the unit needs the right to send ARP.
  - Modules - the warning about saved firewall files also names a copy of the table ``nodenet``.
