---
bugfixes:
  - >-
    Input - Controllers with different versions of Python compute the same checksum for the same objects, so they no
    longer report changes in turn. With Python 3.13 or later, or on macOS, the first run with ``remember`` after the
    upgrade reports one change of the last-applied configuration. No rule changes, and saved plans stay valid.
