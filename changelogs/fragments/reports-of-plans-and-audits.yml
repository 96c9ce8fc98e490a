---
minor_changes:
  - >-
    plan - table, page and Markdown begin with a switch of the mode or the backend and with changed options, such as
    ``mode nftables → iptables``. In check mode, the modules return them as ``option_changes``.
  - >-
    verify, merge_reports, plan, nftables_readiness - write a JUnit file with one test case for each node. An audit also
    writes ``verify.md``. See ``docs/ci.md``.
  - >-
    plan - fails if a node would change and ``nodenet_fail_on`` has the new entry ``changes``. A list without it
    concerns only audits, as before.
bugfixes:
  - >-
    verify, merge_reports, collect, plan - a run that stops early no longer leaves the report of the run before it. The
    first task removes these files, including ``plan.json``.
  - plan - warns about a node on which a module has nothing to compare, for example in IPVS mode.
  - >-
    A comment with a slash in a foreign or edited rule is no longer taken for the name of a Service, and options that a
    comment mentions no longer select UDP flows for deletion.
  - >-
    plan - control characters and Markdown in comments and in the names of chains, objects and hosts stay text in
    ``plan.md``. Control characters are also escaped in the error messages of modules.
