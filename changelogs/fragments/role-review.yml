---
minor_changes:
  - Roles - in check mode, ``node``, ``kube_nat`` and ``calico_nat`` end with the summary of a plan, once for each
    batch. Its counts are statistics for AWX. It replaces the comments about connections above the diffs, unless
    ``kube_nat_chains`` is the only module.
  - Roles - ``losses`` in ``node_refuse`` follows that summary. A real run checks all hosts of the batch before it
    writes.
  - Roles - a task that is ``changed`` without a diff says why.
  - Roles - check mode, ``plan`` and ``apply`` check all modules of a node in one execution.
bugfixes:
  - Roles - the tags ``kube_nat`` and ``calico_nat`` selected no task, and ``--skip-tags`` with one of them skipped the
    removal of both roles' rules.
