---
minor_changes:
  - verify - an audit needs less CPU time on each node, because a healthy node no longer compiles the code that writes
    rules or describes differences.
