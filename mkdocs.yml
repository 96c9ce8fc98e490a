---
# The manual as a site. "mkdocs serve" shows it, and "make lint" builds it. docs/README.md has the same contents.
site_name: metal.nodenet
strict: true
hooks:
  - tests/tools/site_docs.py
theme:
  name: readthedocs
  # It would load a script from another site.
  highlightjs: false
  navigation_depth: 3
extra_css:
  - site.css
plugins:
  - search
markdown_extensions:
  # Code blocks in lists
  - pymdownx.superfences
  # CHANGELOG.md has a backslash before all punctuation.
  - pymdownx.escapeall
  - toc:
      permalink: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
exclude_docs: |
  *.dot
# variable-index.md links to these.
not_in_nav: |
  /modules/
  /plugins/
nav:
  - Contents: README.md
  - Start:
      - Install and begin: overview.md
      - First write: guide/first-write.md
      - Concepts: concepts.md
  - Guides:
      - Modules in your tasks: guide/modules.md
      - Review, write, undo: runbook.md
      - Recipes: guide/recipes.md
      - Addresses of pods: addresses.md
      - Who may connect: ingress.md
      - Molecule: molecule.md
      - CI and AWX: ci.md
      - Audit and explain: audit.md
      - Preview manifests: preview.md
      - Replace kube-proxy: follow.md
      - Switch to nftables: nftables.md
      - Troubleshooting: troubleshooting.md
  - Reference:
      - Index: variable-index.md
      - Modules:
          - kube_nat_chains: modules/kube_nat_chains.md
          - calico_masq: modules/calico_masq.md
          - floating_ip: modules/floating_ip.md
          - service_loop_block: modules/service_loop_block.md
          - calico_host_ips: modules/calico_host_ips.md
          - egress_nat: modules/egress_nat.md
          - ingress_filter: modules/ingress_filter.md
          - Shared options and results: modules/shared.md
      - Roles:
          - node: roles/node/README.md
          - kube_nat: roles/kube_nat/README.md
          - calico_nat: roles/calico_nat/README.md
          - prerequisites: roles/prerequisites/README.md
          - persistence: roles/persistence/README.md
          - follow: roles/follow/README.md
      - Variables: variables.md
      - Input: input.md
      - Losses and expectations: losses.md
      - CNIs and firewalls: other-programs.md
      - Reports and exit codes: reports.md
      - Codes of findings: findings.md
      - Limits: limits.md
      - Security: security.md
      - Support and upgrades: versions.md
      - Performance: performance.md
      - Changelog: CHANGELOG.md
  - Develop:
      - Contributing: CONTRIBUTING.md
      - Architecture: architecture.md
      - Design notes: develop/design-notes.md
      - Extend and debug: develop/extending.md
      - Budgets: develop/budgets.md
      - Tests with real programs: develop/tests.md
      - Scenarios: scenarios.md
