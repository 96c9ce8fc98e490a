---
bugfixes:
  - Input - a filtered output in a saved file, such as that of ``ip neigh show dev cni0`` or ``ip route show table 7``,
    was read as routes or as complete, which could give a false outage. It now counts only for its link or table.
  - Input - a saved file that begins with its command, without a prompt, is now read.
  - Modules (calico_masq) - with Calico 3.31 and 3.32, the set ``all-hosts-net`` has only the addresses in Calico's
    annotations of the Nodes, as with Felix. With ``exclusions=pools_and_hosts``, packets to a Node without them are now
    masqueraded, and a warning names it. To exempt it, list the addresses in ``hosts``.
minor_changes:
  - Input - saved files can have the output of ``ip -br addr`` and ``ip -br neigh``. A warning names a file whose name
    announces another command than its content.
  - Diagnosis - with ``-vvv``, ``verify`` and ``explain`` print the traceback of a check that has crashed.
  - General - the tables of the playbooks' variables have their types.
