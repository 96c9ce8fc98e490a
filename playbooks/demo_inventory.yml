---
# The hosts of the demo are network namespaces, which files/demo_network.py creates.
all:
  vars:
    ansible_connection: metal.nodenet.netns
    ansible_pipelining: true
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  hosts:
    nodenet-demo-node:
    nodenet-demo-client:
    nodenet-demo-web-1:
    nodenet-demo-web-2:
    nodenet-demo-gateway-1:
    nodenet-demo-dns-1:
