---
minor_changes:
  - General - the manual has 23 pages instead of 45, and the pages for developers are beside ``CONTRIBUTING.md``. On the
    site, links to the former pages lead to the same sections.
