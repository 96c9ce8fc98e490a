---
minor_changes:
  - The playbook ``explain`` answers why a pod, a node or an address cannot reach a Service. It follows request and
    reply over the nodes on the path, names the deciding rule and the fix, and draws the path on a page.
  - The module ``connection_probe`` opens one connection from a node or from the network namespace of a pod.
  - The demo ends with the audit of an outage.
bugfixes:
  - The page of an audit no longer shows missing rules in green, and diagrams fit a window of 1,200 pixels.
