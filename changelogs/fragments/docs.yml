---
release_summary: >-
  One ordinary play writes a canary and then batches, and ends with one result. Change windows can run in AWX.
minor_changes:
  - General - The manual has a page for troubleshooting, and an index of all variables.
  - Modules - In ``ansible-doc``, internal modules and options begin with "Internal".
