---
bugfixes:
  - Change windows - The playbooks ``remove`` and ``ipvs_cleanup`` also take ``nodenet_serial`` from the inventory.
  - Change windows - On a node with more than 1,000 routes, a plan could miss the route of a floating IP. It now checks
    the routes of the node's own floating IPs, and names the node if it cannot check those of another one.
