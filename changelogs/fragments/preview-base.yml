minor_changes:
  - Change windows (preview) - ``nodenet_proposed_base`` names the manifests before the change. They are the previous manifests of the merge, objects that the head lacks are deleted, and equal ones are left out.
  - Change windows (preview) - ``nodenet_proposed_namespace`` is the namespace of manifests that name none. Without it, a Service of the same name in another namespace is named.
bugfixes:
  - Change windows (preview) - where kubectl, Helm 3 and server-side apply differ, the worst result is shown, and each loss names its tool. The names of managers and a stale annotation of kubectl no longer hide a loss.
  - Change windows (preview) - without a record of the last apply, a kept TCP port is also named if the manifest has its number with UDP.
breaking_changes:
  - Change windows (preview) - a manifest that loses connections with only one of kubectl, Helm 3 and server-side apply is now a loss, such as one with ``null`` as a value of the selector. If the API server rejects it only with some of them, that is a warning and no longer an error.
  - Change windows (preview) - a file that a ``kustomization.yaml`` lists as a patch is an error. Preview the output of ``kustomize build``.
  - Change windows (preview) - a new ``loadBalancerClass`` for an existing load balancer is an error, as in the API server.
