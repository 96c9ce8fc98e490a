---
bugfixes:
  - Diagnosis - an unused link of an earlier CNI, such as ``kube-bridge`` or ``cilium_host``, no longer hides an
    outage.
  - Diagnosis - a BGP mesh whose pools all have ``disableBGPExport`` is ``broken``. So is a node that translates pods
    to the address of another node, that loses replies because of the address of its tunnel, or on which two pods of
    Calico have one address.
  - Diagnosis (explain) - a Yes needs replies to a translated source to lead back to the node. Packets must also pass
    ``rp_filter`` and the firewall on the link to which the other node sends them.
  - Diagnosis (explain) - if masquerading hides a client from a policy, the fix names its reason, such as
    ``clusterCIDR``. It no longer advises to allow the address of the node. Several other fixes open or delete less,
    too.
minor_changes:
  - Diagnosis - the last line of ``verify`` counts the nodes whose way to other pods is open. ``nodenet_connect``
    tests these ways.
  - Diagnosis - the finding about a missing tunnel or route says if the agent of the CNI does not run, and why.
