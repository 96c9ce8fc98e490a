breaking_changes:
  - Roles - ``remove`` removes all that a node has stored, whatever the variables say. To keep a part, skip its tag in the role.
  - Roles - A null or misspelled ``node_ingress`` stops a run. Correct it, or write ``[]``.
minor_changes:
  - Roles - The tags ``ingress`` and ``egress`` select these entries. No tag writes a floating IP without its filter.
bugfixes:
  - Modules - ``nodenet-pods`` restarts after any signal, and runs while the follower is stopped. Healing starts it, and a review shows that it is missing.
  - Modules - ``node_agent`` stays while entries name pods.
