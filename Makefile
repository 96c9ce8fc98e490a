# Commands for developers. "make help" explains them. The scripts are in tests/tools/.

SHELL := /bin/sh
TOP := $(patsubst %/,%,$(dir $(abspath $(lastword $(MAKEFILE_LIST)))))
# The virtual environment, and the Python that creates it (3.11 or newer)
VENV ?= .venv
PYTHON ?= python3
# Variables of single commands, see "make help"
AREA ?=
CHECKS ?= fast,slow,scenarios
PARTS ?=
PART ?= 1/1
SCENARIO ?=
TESTS ?=
STEPS ?=
RELEASE ?= bookworm
BACKEND ?= nft
DATAPLANE ?= iptables
EXAMPLES ?= 5000
LIVES ?= 30
SEED ?=
BENCH ?=
PROXY ?= 1.31.4 1.34.3
COMMA := ,
# A relative VENV is relative to the checkout.
override VENV := $(if $(filter /%,$(VENV)),$(VENV),$(TOP)/$(VENV))

export PYTHON VENV
# On Debian, iptables and ipset are not in the PATH of ordinary users.
export PATH := $(VENV)/bin:$(PATH):/usr/local/sbin:/usr/sbin:/sbin
# It contains the other collections, and this checkout as metal.nodenet.
export ANSIBLE_COLLECTIONS_PATH := $(VENV)/collections
# Molecule stores its state there under the name of the checkout's directory, so each checkout needs its own.
export ANSIBLE_HOME := $(TOP)/.ansible
# Ansible requires a UTF-8 locale.
export LC_ALL := C.UTF-8
# Molecule recommends to move the scenarios of a collection, unless this names their location.
export MOLECULE_GLOB := molecule/*/molecule.yml
# Each start of Ansible shows this warning if the package cryptography is new.
export PYTHONWARNINGS := ignore:DSA is deprecated
# Without compiled files, each of the many Python processes compiles everything again.
unexport PYTHONDONTWRITEBYTECODE
# With it, Python reads a program from its input byte by byte.
unexport PYTHONUNBUFFERED

.DEFAULT_GOAL := help
.PHONY: help demo test slow test-all lint molecule acceptance matrix versions lab vm live record mutations fuzz bench setup clean

help:
	@echo "make demo       Review, apply and roll back a change on two simulated nodes. Needs root"
	@echo "make test       Run before each commit: fast checks, and tests on the real kernel. Needs root"
	@echo "                Run one area: AREA=write, change, follow or diagnose"
	@echo "make slow       Run the slow tests: whole plays, pages, more cases, the legacy backend. Needs root"
	@echo "                Run some: AREA=write,change, or PART=1/2"
	@echo "make lint       Run all static checks: style, types, documentation. Run some: CHECKS=fast,slow,scenarios"
	@echo "make test-all   Run what a release needs besides .ci/run. It resumes. Hours, needs root and micromamba"
	@echo "                Run some: PARTS=slow,scenarios,platforms,mutations,lab,versions"
	@echo
	@echo "make molecule   Run all scenarios on podman containers. Needs root"
	@echo "                Run some: SCENARIO=\"kube_nat fleet\" RELEASE=trixie BACKEND=legacy"
	@echo "                Run some of their steps: STEPS=converge,verify"
	@echo "                Run those of the Calico modules on Calico's nftables dataplane: DATAPLANE=nftables"
	@echo "make acceptance Follow docs/molecule.md and docs/ci.md in a new repository. Needs root and micromamba"
	@echo "make matrix     Run the scenarios on all supported Debian releases, with both backends. Slow, needs root"
	@echo "make versions   Test each supported ansible-core, the oldest libraries and Python. Needs root and micromamba"
	@echo "                Run some: STEPS=\"short sanity-2.18\", see tests/tools/versions.sh"
	@echo "make lab        Test over SSH on a real API server and three nodes with kube-proxy. Needs root and micromamba"
	@echo "                Run one file: TESTS=tests/lab/test_readme_audit.py"
	@echo "make vm         Test IPVS mode and a freshly booted node, on Debian's kernel in QEMU. Needs root and micromamba"
	@echo "make live       Compare with the running kube-proxy, API server and Felix. Needs root and micromamba"
	@echo "                Run one file: TESTS=tests/live/test_take_over.py"
	@echo "                Other versions of kube-proxy: PROXY=\"1.30.3 1.32.3\""
	@echo "                Felix, and versions that conda-forge lacks: NODENET_BINARIES=DIRECTORY, see docs/develop/tests.md"
	@echo "make record     Record the rules of the real kube-proxy for tests/conformance, and audit them: PROXY=1.34.3"
	@echo "make mutations  Check that tests and scenarios detect faults built into the collection. Slow, needs root"
	@echo "                Run some: SCENARIO=kube_nat, SCENARIO=tests for those of pytest, or PART=2/12"
	@echo "make fuzz       Test LIVES=30 random lives of a fleet, and EXAMPLES=5000 random inputs for each property."
	@echo "                Hours, needs root and micromamba. Run one life: SEED=7 LIVES=1 EXAMPLES=0"
	@echo "make bench      Measure the performance. Needs root. Run some: BENCH=\"kernel fleet\""
	@echo
	@echo "make setup      Install what these commands need: missing Debian packages, and Python packages in"
	@echo "                $(VENV). All commands do this first"
	@echo "make clean      Remove the virtual environment, caches and test containers of this checkout"

demo:
	@$(TOP)/tests/tools/setup.sh demo
	@$(TOP)/tests/tools/check.sh demo

test:
	@$(TOP)/tests/tools/setup.sh test
	@$(TOP)/tests/tools/check.sh test $(AREA)

slow:
	@$(TOP)/tests/tools/setup.sh slow
	@PART=$(PART) $(TOP)/tests/tools/check.sh slow $(AREA)

test-all:
	@$(TOP)/.ci/run all $(subst $(COMMA), ,$(PARTS))

lint:
	@$(TOP)/tests/tools/setup.sh lint
	@$(TOP)/tests/tools/check.sh lint $(subst $(COMMA), ,$(CHECKS))

molecule:
	@$(TOP)/tests/tools/setup.sh slow
	@NODENET_DEBIAN_RELEASE="$(RELEASE)" NODENET_BACKEND="$(BACKEND)" NODENET_DATAPLANE="$(DATAPLANE)" \
		NODENET_STEPS="$(subst $(COMMA), ,$(STEPS))" $(TOP)/tests/tools/molecule.sh $(SCENARIO)

acceptance:
	@$(TOP)/tests/tools/setup.sh slow
	@$(TOP)/playbooks/molecule/containers/image/build.sh bookworm >/dev/null
	@$(VENV)/bin/pytest -q $(addprefix $(TOP)/,$(or $(TESTS),tests/acceptance))

matrix: RELEASE := bullseye bookworm trixie
matrix: BACKEND := nft legacy
matrix: molecule

versions:
	@$(TOP)/tests/tools/setup.sh slow
	@$(TOP)/tests/tools/versions.sh $(STEPS)

lab:
	@$(TOP)/tests/tools/setup.sh lab
	@$(VENV)/bin/pytest -q $(addprefix $(TOP)/,$(or $(TESTS),tests/lab))

vm:
	@$(TOP)/tests/tools/setup.sh vm
	@cd $(TOP)/tests && python -c 'from live.binaries import binary; binary("kube-proxy")'
	@$(TOP)/playbooks/molecule/containers/image/build.sh bookworm >/dev/null
	@pytest -q $(TOP)/tests/vm/test_systemd_boot.py $(TOP)/tests/vm/test_selinux.py
	@$(TOP)/tests/tools/vm.sh pytest -q --ignore tests/vm/test_systemd_boot.py --ignore tests/vm/test_selinux.py tests/vm

live:
	@$(TOP)/tests/tools/setup.sh lab
	@NODENET_LIVE_VERSIONS="$(PROXY)" pytest -q $(addprefix $(TOP)/,$(or $(TESTS),tests/live))

record:
	@$(TOP)/tests/tools/setup.sh lab
	@NODENET_LIVE_VERSIONS="$(PROXY)" NODENET_RECORD=1 pytest -q $(TOP)/tests/live/test_kube_proxy.py

mutations:
	@$(TOP)/tests/tools/setup.sh slow
	@python $(TOP)/tests/tools/mutate.py --part $(PART) $(SCENARIO)

fuzz:
	@$(TOP)/tests/tools/setup.sh test
	@$(TOP)/tests/tools/setup.sh lab
	@cd $(TOP)/tests && python -m live.life --lives=$(LIVES) $(SEED:%=--seed=%)
ifneq ($(EXAMPLES),0)
	@FUZZ_EXAMPLES="$(EXAMPLES)" pytest -q $(SEED:%=--hypothesis-seed=%) $(TOP)/tests/fuzz \
		$(TOP)/tests/integration/follow/test_follow_random.py
	@FUZZ_EXAMPLES="$(EXAMPLES)" pytest -q $(SEED:%=--hypothesis-seed=%) -m hypothesis $(TOP)/tests/unit
	@FUZZ_EXAMPLES="$(EXAMPLES)" pytest -q -m seeded $(TOP)/tests
endif

bench:
	@$(TOP)/tests/tools/setup.sh bench
	@$(TOP)/tests/tools/bench.sh $(BENCH)

setup:
	@$(TOP)/tests/tools/setup.sh slow

clean:
	@$(TOP)/tests/tools/setup.sh clean
