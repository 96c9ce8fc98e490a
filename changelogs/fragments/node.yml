minor_changes:
  - Roles - a write is faster. A node with changes keeps the collection's code in one root process until it has had no
    request for 30 seconds, so that later steps need not load it again. Check mode and runs without changes start none.
