---
minor_changes:
  - node_audit - an audit and ``explain`` send about half as much code to each node, which saves time on the controller.
