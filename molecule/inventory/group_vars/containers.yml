---
container: "nodenet-{{ checkout_id }}-{{ scenario_name }}-{{ inventory_hostname }}"
ansible_connection: podman_piped
podman_piped_container: "{{ container }}"
# Tasks run as root. The containers have no sudo.
ansible_become: false
# True for containers that run systemd.
container_init: false

# The network that playbooks/molecule/containers/files/network.py creates in this container:
#   links         veth pairs. "name" is the interface in this container, "port" the one in the container "to". "bridge"
#                 adds the port to a bridge of that container
#   bridges       names of bridges
#   addresses     addresses by interface
#   routes        arguments for "ip route replace"
#   sysctls       values by path below /proc/sys
#   pods          names and numbers of pods. An address of a pod is an item of pod_networks followed by the number.
#                 A pod can have a list of "addresses" instead
#   ports         the server stands in for endpoints with these ports, see packets.py. A pod can have this key, too
#   shows_names   the node has a kubelet. It shows each pod that has "shown_as" with that NAMESPACE/NAME
network: {}
