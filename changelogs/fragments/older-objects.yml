---
bugfixes:
  - Change windows - A review warns if its objects are older than those of a node's last run, and a pinned run is refused
    unless its plan has shown that.
