---
minor_changes:
  - Change windows - a node whose rules are removed is one item with one exact name. An option with another value
    on each host is one item, too. Drift shows the rules that were made by hand.
  - Change windows - a refusal refers to the red items, and prints the acceptance together with the pin.
  - Change windows - a review compares the traffic of all modules once. If several change, the result ``traffic`` of
    each has its part of the joint effect.
bugfixes:
  - Change windows - an effect stands below the edit that causes it, also beside drift and other edits.
  - Change windows - a new pool together with a filter for the only uplink is no loss, and neither is blocking the range
    of a pool for load balancers. A blocked range without cluster IPs gets a warning about other hosts in it.
