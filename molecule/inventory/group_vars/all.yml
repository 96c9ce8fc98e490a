---
# Set by environment variables, see README.md.
debian_release: "{{ lookup('ansible.builtin.env', 'NODENET_DEBIAN_RELEASE', default='bookworm') }}"
netfilter_backend: "{{ lookup('ansible.builtin.env', 'NODENET_BACKEND', default='nft') }}"
calico_dataplane: "{{ lookup('ansible.builtin.env', 'NODENET_DATAPLANE', default='iptables') }}"

# Each checkout and scenario has its own containers.
scenario_name: "{{ lookup('ansible.builtin.env', 'MOLECULE_SCENARIO_NAME') }}"
checkout_id: "{{ (lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') | ansible.builtin.hash('sha1'))[:6] }}"

scenario_directory: "{{ lookup('ansible.builtin.env', 'MOLECULE_SCENARIO_DIRECTORY') }}"
shared_directory: "{{ scenario_directory }}/../shared"
containers_directory: "{{ scenario_directory }}/../../playbooks/molecule/containers"
network_file: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}/network.json"
