---
minor_changes:
  - Change windows - A review names a range and its exceptions, such as ``10.96.0.0/12 except the addresses of Services``,
    instead of its fragments. Plans and accepted names stay valid, because the new result ``traffic.changes.key_texts``
    has the texts that identify such a change.
  - Change windows - ``met as far as traced`` names the Nodes that were not traced.
  - Roles - A warning that the summary has is no longer repeated by the task of its module, or in that task's result.
    The warning about a running kube-proxy or Felix appears once for all nodes. Your own tasks keep their warnings.
bugfixes:
  - Input - A list that was typed with brackets or quotes, such as ``-e nodenet_serial=[1,50%]``, is read as that list.
    If a space has cut it off, the error says so.
  - Change windows - ``nodenet_plan`` accepts a value or a path that was pasted with its quotes. A text that is too long
    for a path is refused with a short excerpt.
