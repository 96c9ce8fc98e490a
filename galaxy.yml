---
namespace: metal
name: nodenet
version: 0.16.0
readme: README.md
authors:
  - The metal.nodenet authors
description: >-
  Audits, explains and writes the iptables, ipset and nftables state of kube-proxy and Calico's Felix on bare-metal
  Kubernetes nodes, and audits IPVS mode. Rules of other programs are never changed.
license:
  - GPL-3.0-or-later
tags:
  - networking
  - linux
  - infrastructure
  - kubernetes
  - iptables
# A reserved domain, because the project is not published yet.
repository: https://nodenet.example/metal.nodenet
dependencies:
  kubernetes.core: ">=6.0.0"
# Files that users of the collection do not need. These are fnmatch patterns for the path in the repository, so "*.gz"
# matches in all directories.
build_ignore:
  - .ci
  - .git
  - .gitignore
  - .venv*
  - venv
  - .*_cache
  - .hypothesis
  - .ansible
  - .nodenet
  - window
  - site
  - changelogs/.plugin-cache.yaml
  - "*.tar.gz"
  - __pycache__
  - "*.pyc"
  # Everything except the README.
  - tests/conformance/calico_clusters/[!R]*
  - tests/conformance/cases/[!R]*
  - tests/conformance/felix/cases/[!R]*
  - tests/conformance/felix/cluster/[!R]*
  - tests/conformance/felix/nftables/[!R]*
  - tests/conformance/felix/previews/[!R]*
  - tests/bench
  - tests/upgrade/releases
