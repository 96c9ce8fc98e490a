---
bugfixes:
  - Modules - To restore the rules of the last run is no loss for a process that listens on a port of a Service.
  - Change windows - A lockout is also found behind a ``REDIRECT`` of the node, and its refusal stops the whole batch.
  - >-
    Change windows - Beside a running kube-proxy, a review offers no write that must fail. Review and refusal name the
    handover, and the refused run changes no sysctl.
  - Change windows - Retiring a node without pods breaks no expectation of pods.
