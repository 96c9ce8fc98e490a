---
minor_changes:
  - >-
    plan - table, page and Markdown begin with a switch of the mode or the backend and with changed options, such as
    ``mode nftables → iptables``. In check mode, the modules return them as ``option_changes``.
