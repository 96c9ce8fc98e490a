# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of ``metal.nodenet.cluster_snapshot``. The action plugin of this name does the work."""

from __future__ import annotations

DOCUMENTATION = r"""
module: cluster_snapshot
short_description: Read the objects of a cluster once, check them, and save them for the other modules
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Reads Kubernetes objects from a file, from the API server or from a list, and writes them to a file for the option
    O(metal.nodenet.kube_nat_chains#module:cluster) of the other modules. The file contains only the fields that the
    modules read. It also records the kinds that were read but have no objects, so that the modules do not confuse them
    with kinds that were not read.
  - The module fails before any node is changed if the input is incomplete or empty. It warns if networks of the
    cluster overlap.
  - It runs on the controller and does not connect to hosts. Use C(run_once), or a play for C(localhost), so that all
    hosts use the same snapshot, and a failure stops the play for all of them.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
options:
  file:
    description:
      - Paths of files and directories on the controller with the objects of the cluster, such as the file of
        the playbook C(metal.nodenet.export). O(metal.nodenet.kube_nat_chains#module:cluster)
        describes the formats. Duplicate keys are an error.
      - Use one of O(file), O(objects) and O(api).
    type: list
    elements: str
  objects:
    description:
      - List of Kubernetes objects.
    type: list
    elements: dict
  api:
    description:
      - Connection to the Kubernetes API server. The options are those of the modules in the collection kubernetes.core.
        An empty dictionary is enough if the default kubeconfig or the environment variables of that collection define
        the connection.
    type: dict
    suboptions:
      kubeconfig:
        description:
          - Path of a kubeconfig file, or its content.
          - >-
            As in kubectl, a token, a password or a client certificate wins over a credential plugin.
          - >-
            A credential plugin runs again when its token or client certificate has expired, or when the server refuses
            it. After a refusal, C(tokenFile) and the files of certificates are read again, too. Tasks have no terminal,
            so a plugin cannot ask for a password. Log in with kubectl first.
          - >-
            With C(auth-provider: oidc), the collection renews an expired C(id-token), and writes the new tokens to your
            kubeconfig, because many issuers accept a refresh token only once. As with kubectl, the file loses its
            comments. If the kubeconfig is read-only or given as content, the run fails and leaves the refresh token
            unused. The issuer needs C(https://) without redirects, and a certificate from C(idp-certificate-authority)
            or else from the system's authorities. O(api.validate_certs) and O(api.proxy) do not apply to it, but
            E(HTTPS_PROXY) does.
        type: raw
      context:
        description: Name of a context in the kubeconfig file.
        type: str
      host:
        description:
          - URL of the API server. It replaces that of the kubeconfig.
          - With C(http://), O(api.api_key) and O(api.password) are sent in clear, with a warning.
          - >-
            The credentials of a kubeconfig are sent only over TLS. With C(http://) in a kubeconfig, or in this option
            with a kubeconfig, nothing of the kubeconfig's user is sent: no token, password or impersonation. No
            credential plugin runs. A warning says so.
          - >-
            A URL without a scheme means C(https://) if you set O(api.api_key), O(api.password), a certificate or
            C(validate_certs: false), and otherwise C(http://).
          - >-
            If C(https://) redirects to C(http://), nothing is sent there. The request fails.
        type: str
      api_key:
        description: Token for authentication.
        type: str
      username:
        description: User name for authentication.
        type: str
      password:
        description: Password for authentication.
        type: str
      ca_cert:
        description: Path of the CA certificate that verifies the certificate of the API server.
        type: path
      client_cert:
        description: Path of a client certificate.
        type: path
      client_key:
        description: Path of the key of the client certificate.
        type: path
      validate_certs:
        description: Whether to verify the certificate of the API server. It is verified by default.
        type: bool
      proxy:
        description:
          - >-
            URL of a proxy. A proxy can be C(http://), C(https://) or C(socks5://). For SOCKS, run C(pip install
            PySocks).
          - >-
            The first of these selects the proxy, for reading the cluster and for commands in pods: this option, unless
            the server is in E(NO_PROXY); C(proxy-url) in the kubeconfig; E(HTTPS_PROXY), unless the server has a
            loopback address or is in E(NO_PROXY).
          - >-
            E(NO_PROXY) takes names, domains, addresses, networks and C(host:port). The option O(api.no_proxy) replaces
            it, and applies to all three.
          - >-
            Nodes with the role C(follow) use no proxy.
        type: str
      no_proxy:
        description: Comma-separated list of hosts to connect to without the proxy.
        type: str
      impersonate_user:
        description: User to impersonate.
        type: str
      impersonate_groups:
        description: Groups to impersonate.
        type: list
        elements: str
      kinds:
        description:
          - Kinds of objects to read. It is not an error if the server does not know the kinds of Calico or
            V(ServiceCIDR).
          - If the user has no permission to read V(ClusterInformation), V(ConfigMap) or V(ServiceCIDR), the module
            continues with a warning. The same applies to V(IPPool), V(BGPConfiguration) and V(FelixConfiguration),
            unless the cluster has other objects of Calico.
          - If this option is not set, V(Pod) is read too if a FelixConfiguration enables floating IPs, or with
            O(floating_ips). That needs the verb C(list) for the resource C(pods). Without it, the module warns. Only
            pods with floating IPs are saved.
          - V(ConfigMap) reads only C(kube-system/kube-proxy), the configuration of kube-proxy.
        type: list
        elements: str
        choices:
          - Service
          - EndpointSlice
          - Node
          - IPPool
          - BGPConfiguration
          - FelixConfiguration
          - ClusterInformation
          - ServiceCIDR
          - ConfigMap
          - Pod
          - WorkloadEndpoint
        default:
          - Service
          - EndpointSlice
          - Node
          - IPPool
          - BGPConfiguration
          - FelixConfiguration
          - ClusterInformation
          - ServiceCIDR
          - ConfigMap
      page_size:
        description: Maximum number of objects in one response.
        type: int
        default: 500
      timeout:
        description:
          - Seconds to wait for a response, with all attempts to connect, and for each further 16 KiB of it. A
            credential plugin gets the same time, and is then ended.
          - After that, the task sends no further request. If it needs the objects for the rules, it fails. Pods and
            policies that it has not read count as unknown, and an audit names their kinds.
          - If the server refuses a request with the header C(Retry-After), the request is repeated up to 10 times, each
            time after at most so many seconds.
        type: int
        default: 60
      total_timeout:
        description:
          - Seconds for all requests of the task together, also if the server keeps sending.
          - By default 900, or 15 times O(api.timeout) if that is more.
        type: int
        version_added: 0.3.0
  select:
    description:
      - JMESPath expressions that select objects, by kind. Objects are saved if the expression is true. It must be true
        or false for each object of the kind. All objects of other kinds are saved.
    type: dict
    default: {}
  dest:
    description:
      - Directory on the controller for the snapshots. If it does not exist, it is created with access for the current
        user only. The module fails if other users can write to it. The five newest snapshots are kept.
      - Relative paths start at the current working directory.
    type: path
    required: true
  record_changes:
    description:
      - With O(api), record all later changes of the objects for M(metal.nodenet.node_audit), until Ansible ends.
      - A process on the controller watches the API server for this. Without the right to watch, it repeats the lists.
    type: bool
    default: false
  floating_ips:
    description:
      - With O(api), read the Pods for their floating IPs even if no FelixConfiguration enables them.
    type: bool
    default: false
  workloads:
    description:
      - Also keep the Pods, Namespaces, network policies and Calico's HostEndpoints for M(metal.nodenet.node_audit),
        until Ansible ends. They are not part of the snapshot. Commands, variables and messages of Pods are not kept.
      - A kind that cannot be read is not checked, and the task does not fail. If you set O(api.kinds), they are read
        only if it contains V(Pod).
    type: bool
    default: false
  audit:
    description:
      - The snapshot is only for tasks that change nothing. Empty input is then listed in RV(notes) instead of
        failing the task.
    type: bool
    default: false
  allow_empty:
    description:
      - Accept input without any Service. By default, the module fails in this case, because the cause is usually a
        failed read.
    type: bool
    default: false
attributes:
  check_mode:
    support: full
    details:
      - The snapshot is written in check mode too, because later tasks need it. It is on the controller.
  diff_mode:
    support: none
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: none
requirements:
  - the Python packages jmespath and netaddr on the controller
  - for O(api), the Python package kubernetes on the controller
"""

EXAMPLES = r"""
- name: Create a snapshot from an exported file
  metal.nodenet.cluster_snapshot:
    file: files/cluster.json
    dest: "{{ inventory_dir }}/snapshots"
  run_once: true
  register: snapshot

- name: Create a snapshot from the API, without the services of one namespace
  metal.nodenet.cluster_snapshot:
    api:
      kubeconfig: ~/.kube/config
    select:
      Service: metadata.namespace != 'test'
    dest: "{{ inventory_dir }}/snapshots"
  run_once: true
  register: snapshot

- name: Show what would change on a node
  metal.nodenet.kube_nat_chains:
    cluster: "{{ snapshot.path }}"
    node_name: "{{ inventory_hostname }}"
  check_mode: true
  diff: true
"""

RETURN = r"""
changes:
  description: Path of the temporary log of O(record_changes). Empty if nothing is recorded.
  returned: success
  type: str
workloads:
  description: Path of the temporary directory of O(workloads). Empty without that option.
  returned: success
  type: str
source:
  description: Paths of the input files, separated by commas, or URL of the API server.
  returned: success
  type: str
  sample: /srv/fleet/cluster.yml
path:
  description: Path of the snapshot on the controller.
  returned: success
  type: str
  sample: /srv/fleet/snapshots/cluster-0f343b0931126a20f133d67c2b018a3b5f1a3e4a9d0c4f3c2e2f8a6f1d4f0c11.json.gz
sha256:
  description: SHA-256 checksum of the snapshot.
  returned: success
  type: str
  sample: 0f343b0931126a20f133d67c2b018a3b5f1a3e4a9d0c4f3c2e2f8a6f1d4f0c11
counts:
  description: Number of objects of each kind in the snapshot.
  returned: success
  type: dict
  sample: {EndpointSlice: 120, IPPool: 2, Node: 40, Service: 97}
services:
  description: Number of services.
  returned: success
  type: int
  sample: 97
calico:
  description:
    - Whether the cluster has Calico. It has if the input contains a ClusterInformation, a FelixConfiguration or an
      IPPool of Calico.
  returned: success
  type: bool
  sample: true
notes:
  description: With O(audit), the reasons for which the module would have failed without that option.
  returned: success
  type: list
  elements: str
overlaps:
  description: Networks that overlap but must not.
  returned: success
  type: list
  elements: str
  sample: [pool 10.244.0.0/16 (IPPool pods) is inside service CIDR 10.240.0.0/12 (ServiceCIDR kubernetes)]
"""
