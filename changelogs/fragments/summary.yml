---
release_summary: A review follows expectations over all nodes, says why a loss occurs and who uses it, and is built for a fleet.
