---
bugfixes:
  - Diagnosis - an unused link of an earlier CNI, such as ``kube-bridge`` or ``cilium_host``, no longer hides an outage.
