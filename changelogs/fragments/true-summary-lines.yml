---
bugfixes:
  - >-
    Change windows - the summary shows each changed field of a Service with its old and its new value, such as the
    affinity timeout, node ports, families and the address of a load balancer. A renamed Service has one entry. Moving
    endpoints no longer hide these edits.
  - >-
    Change windows - a switch of the mode and ``nodeport_addresses`` no longer list node ports that keep failing, and
    another action for blocked ranges is one entry. The effects of a new address stand below its Service.
  - >-
    Change windows - a node port that closes only on link-local IPv6 addresses is no longer a loss.
