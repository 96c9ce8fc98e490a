---
minor_changes:
  - >-
    plan - table, page and Markdown begin with a switch of the mode or the backend and with changed options, such as
    ``mode nftables → iptables``. In check mode, the modules return them as ``option_changes``.
bugfixes:
  - >-
    A comment with a slash in a foreign or edited rule is no longer taken for the name of a Service, and options that a
    comment mentions no longer select UDP flows for deletion.
  - >-
    plan - control characters and Markdown in comments and in the names of chains, objects and hosts stay text in
    ``plan.md``. Control characters are also escaped in the error messages of modules.
