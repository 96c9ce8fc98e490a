---
DOCUMENTATION:
  name: _api_access
  short_description: Read the server from a kubeconfig
  version_added: 0.1.0
  author:
    - the metal.nodenet authors
  description:
    - Returns how to reach the Kubernetes API, with the content of its certificate authority. The role
      C(metal.nodenet.follow) gives that to nodes.
  positional: _input
  options:
    _input:
      description: Path of the kubeconfig on the controller.
      type: path
      required: true
    context:
      description: Name of the context. By default, the current one.
      type: str
      default: ""

EXAMPLES: |
  - name: Show which API server a kubeconfig names
    ansible.builtin.debug:
      msg: "{{ ('~/.kube/config' | metal.nodenet._api_access).server }}"

RETURN:
  _value:
    description: The keys C(server), C(server_name) and C(ca). Empty if it is not set.
    type: dict
