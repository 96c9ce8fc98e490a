---
minor_changes:
  - The collection works with ansible-core 2.18, which kubespray requires. With an older version, playbooks, roles,
    modules and the inventory plugin stop with a sentence that names both versions.
  - If the Python that Ansible uses on a node is older than 3.9, as on Ubuntu 20.04 and RHEL 8, modules, playbooks, the
    guard and the node agent use a newer one that is installed. Otherwise the error names both versions and a package.
  - node_agent - the return value ``python`` is the path of an interpreter that can run the agent.
