---
minor_changes:
  - Modules - The review warns if the rules of Services bypass your own DROP or REJECT for certain clients, now or after a
    restore.
bugfixes:
  - Roles - Healing gives node ports to a virtual IP that arrives, and restores emptied chains and maps of Services.
  - Change windows - To remove the node ports of an address that has left the node is no longer a loss.
  - Roles - ``prerequisites`` warns about a sysctl file that switches forwarding off through ``conf.default``.
  - Modules - A comment in a rule that is not UTF-8 no longer stops a run.
