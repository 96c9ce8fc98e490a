---
minor_changes:
  - Molecule - The scenario checks the Services of a host whose ``node_kube_nat`` is false. Its container gets
    kube-proxy's rules from the export as a stand-in, so a floating IP or a blocked range that breaks a Service now fails.
bugfixes:
  - Molecule - An expectation to a Service no longer fails on a host that keeps kube-proxy.
