---
minor_changes:
  - >-
    General - The plugins no longer import from ``ansible._internal``, so a change of that package cannot stop them from
    loading.
