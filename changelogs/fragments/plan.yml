minor_changes:
  - Roles - A review finds the pods and routes of a node once for all modules, and so do the trials before a write.
