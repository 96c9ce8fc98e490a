bugfixes:
  - Roles (review) - A new node, a new pool or a reboot is no longer reported as drift, and announced addresses no longer seem to open.
    A changed source names its destinations, and a diff has no line that differs only in spelling.
