---
DOCUMENTATION:
  name: cluster_source
  short_description: Select the source of the cluster's objects as the playbooks do
  version_added: 0.1.0
  author:
    - the metal.nodenet authors
  description:
    - The source is C(file), C(objects) or C(api). Without them it is C(inventory), the source of the inventory plugin.
    - If C(groups) are those of kubespray, the last choice is the API, with C(artifacts/admin.conf) in C(inventory_dir)
      or with the default kubeconfig.
    - If C(plan) is the path of a plan, its snapshot in the directory C(snapshots) replaces the source and C(select).
  options:
    _input:
      description: A dictionary with these keys. Each can be missing or null.
      type: dict
      required: true

EXAMPLES: |
  source: "{{ {'file': 'east.yml,west.yml'} | metal.nodenet.cluster_source }}"

RETURN:
  _value:
    description: Options of M(metal.nodenet.cluster_snapshot). Empty if there is no source.
    type: dict
