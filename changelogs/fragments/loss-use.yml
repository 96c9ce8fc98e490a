---
minor_changes:
  - Change windows - Each loss says how many tracked connections use it, and from which pods. Losses in use come first.
  - Change windows - A loss names what decides it, and a blocked range the floating IPs and endpoints that it contains.
  - Change windows - The page marks warnings, and shows a floating IP without a pod in red.
bugfixes:
  - "Change windows - ``mode: node_cidr`` is shown as it was typed, and is no loss for packets that cannot occur."
