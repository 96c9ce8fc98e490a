---
argument_specs:
  main:
    short_description: Keep a node's NAT rules up to date with the cluster
    description:
      - Installs a systemd service that watches the API server, and updates the rules when services, endpoints
        and the pods of floating IPs or egress entries change. It uses the options that were applied last with
        C(kube_nat_remember) or C(calico_nat_remember). Beside kube-proxy, it updates all but the rules of Services.
    author:
      - The metal.nodenet authors
    options:
      follow_state:
        description:
          - V(present) installs and starts the service. V(absent) removes it with its credentials. The rules stay on the
            node, and no longer change.
        type: str
        choices: [present, absent]
        default: present
      follow_kubeconfig:
        description:
          - Path of a kubeconfig on the controller. Nodes get its server and its certificate authority, but never its
            credentials. By default, the environment variable E(KUBECONFIG), or C(~/.kube/config).
        type: path
      follow_context:
        description:
          - Context in the kubeconfig. By default, the current one.
        type: str
        default: ""
      follow_token:
        description:
          - The token that nodes get. The role needs it to install the service. The playbook C(metal.nodenet.follow)
            sets it to that of a service account that can only read.
        type: str
        default: ""
      follow_check_credentials:
        description:
          - Ask the API server from the controller whether the credentials can write to the cluster, and warn if so.
        type: bool
        default: true
      follow_servers:
        description:
          - URLs of the API servers, such as V(https://192.0.2.1:6443). If one does not answer, the next one is used. By
            default, the one in the kubeconfig. Do not use the address of a Service, which depends on these rules.
        type: list
        elements: str
      follow_min_sync_period:
        description:
          - Seconds between two updates. Changes in the meantime are applied together.
        type: float
        default: 1
      follow_sync_period:
        description:
          - Seconds between two checks whether another program has changed the rules.
        type: float
        default: 30
      follow_max_service_loss_percent:
        description:
          - If a new list of the API server lacks more than this percentage of the known Services, it is reported and
            held back. V(100) accepts every list.
        type: float
        default: 50
      follow_loss_confirmation_period:
        description:
          - Seconds after which a list that is held back is applied, if at least three lists in a row show the loss.
        type: float
        default: 60
      follow_conntrack_timeouts:
        description:
          - Timeouts of connection tracking in seconds, with the keys C(tcp_established), C(tcp_close_wait), C(udp) and
            C(udp_stream). V(0) leaves a timeout as it is. A missing key takes the value of kube-proxy's configuration
            in the cluster, and leaves the timeout as it is if there is none. With V(auto), it then gets kube-proxy's
            default, which is V(86400) and V(3600) for the first two. The playbook C(metal.nodenet.follow) sets these
            two to V(auto) by default.
        type: dict
      follow_conntrack:
        description:
          - Overrides the section C(conntrack) of kube-proxy's configuration in the cluster, and kube-proxy's defaults.
          - C(max_per_core) and C(min) give the size to which the table of connections is raised. With V(0) as
            C(max_per_core), it stays as it is. With C(tcp_be_liberal), packets outside the TCP window are not invalid.
            With V(false) as C(from_cluster), that section is ignored.
        type: dict
      follow_healthz_bind_address:
        description:
          - Address for C(/healthz) and C(/livez), with the responses of kube-proxy. An empty value switches them off.
            V(0.0.0.0) stands for all addresses of both families.
        type: str
        default: "0.0.0.0:10256"
      follow_metrics_bind_address:
        description:
          - Address for C(/metrics), with the names of kube-proxy. An empty value switches it off.
        type: str
        default: "127.0.0.1:10249"
      follow_state_dir:
        description:
          - Directory on the node for data that the collection keeps between runs, see the option C(state_dir) of the
            modules.
        type: path
        default: /var/lib/nodenet
      follow_python:
        description:
          - Path of the Python interpreter that runs the service, version 3.9 or newer. By default, each start
            uses Ansible's interpreter, or another one if that is gone or older.
        type: str
        default: ""
      follow_service_manager:
        description:
          - With V(none), the role installs no unit, and shows the command that your service manager must run.
        type: str
        choices: [systemd, none]
        default: systemd
      follow_unit_dir:
        description:
          - Directory of the systemd unit.
        type: path
        default: /etc/systemd/system
