---
argument_specs:
  main:
    short_description: Restore a node's NAT rules after a reboot or a flush
    description:
      - Installs the node agent and the systemd units that run it. At boot, one unit loads the ingress filter before
        the network starts, and one restores all rules before the kubelet starts. A timer regularly checks whether
        another program has flushed the rules.
      - The agent restores only what the modules saved with their option C(remember).
    author:
      - The metal.nodenet authors
    options:
      persistence_state:
        description:
          - V(present) installs the agent and the units.
          - V(absent) removes the agent with its saved data, and then the units. The rules stay on the node. The role
            fails and removes nothing if a guard is armed on the node.
        type: str
        choices: [present, absent]
        default: present
      persistence_state_dir:
        description:
          - Replaces C(node_state_dir), the directory on the node for data that the collection keeps between runs.
        type: path
      persistence_units:
        description:
          - Whether to install the systemd units. V(auto) installs them if systemd is running. Without them, the role
            shows the commands to run instead.
        type: str
        choices: [auto, always, never]
        default: auto
      persistence_heal:
        description:
          - Install the timer that restores the rules after a flush.
        type: bool
        default: true
      persistence_heal_interval:
        description:
          - Seconds between two checks.
        type: int
        default: 30
      persistence_timeout:
        description:
          - Seconds after which systemd ends a restore or a check. The next check tries again. At boot, the kubelet
            waits at most this long for the restore.
        type: int
        default: 600
        version_added: 0.3.0
      persistence_python:
        description:
          - Path of the Python interpreter that runs the agent, version 3.9 or newer. By default, each start
            uses Ansible's interpreter, or another one if that is gone or older.
        type: str
        default: ""
      persistence_unit_dir:
        description:
          - Directory of the systemd units.
        type: path
        default: /etc/systemd/system
  healer:
    short_description: Stop or start healing
    description:
      - Stops the heal timer, a check that is in progress, and the service of the role C(follow), so that nothing
        restores rules in the meantime, or starts the timer and the service again. Ignores those that are not installed.
    author:
      - The metal.nodenet authors
    options:
      persistence_healer:
        description:
          - The new state of the timer and the service.
        type: str
        choices: [stopped, started]
        required: true
