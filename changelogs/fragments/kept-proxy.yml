---
breaking_changes:
  - Diagnosis - With ``node_kube_nat`` set to false, an audit still compares the rules of a running kube-proxy, so it can
    now fail for them.
  - Diagnosis - A node is ``broken`` if a floating IP leads to one of its addresses that no pod has.
minor_changes:
  - Change windows - A review that finds kube-proxy running says how to keep it, and how to replace it. The guide has a
    page for nodes that keep it.
  - Diagnosis - An audit names each part that it leaves out, and the file with which it has compared the nodes. It prints
    the fix for differences, and names the addresses that Calico's differing rules affect.
  - Diagnosis - An audit warns about endpoints on a bridge that no pod of the node has.
bugfixes:
  - Diagnosis - ``explain`` blamed a blocked range or a firewall's policy if the rule of a Service was missing.
  - Diagnosis - Advice named a BGPConfiguration that the cluster did not have.
  - Change windows - ``apply`` could run a file from the working directory, such as ``probes.yml``, instead of its own tasks.
