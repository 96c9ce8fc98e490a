---
bugfixes:
  - >-
    Modules - An empty text is a value where Kubernetes stores one, such as the name of a port or the value of a label.
    Objects of the API server in ``kube_nat_services`` or ``kube_nat_endpoint_slices`` no longer stop a run.
  - >-
    Modules - A limit that becomes null, such as ``allowed_external_ips`` or ``loadBalancerSourceRanges``, fails the run
    even if it stops nothing today. To lift the limit, remove the variable or field.
  - >-
    Modules - The time to judge nulls in inline objects grows linearly with the number of objects.
  - >-
    Change windows - ``plan`` and ``apply`` refuse a null in ``nodenet_cluster_objects`` that removes a rule or lifts a
    limit, as they do for ``kube_nat_services``.
