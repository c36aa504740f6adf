# Every target sets up what it needs. `make help` lists them.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
VENV := .venv/bin
export PATH := $(CURDIR)/$(VENV):$(PATH)
export ANSIBLE_CONFIG := $(CURDIR)/ansible.cfg
WINDOWS ?= 12
WINDOW_SECONDS ?= 8
SEEDS ?= 0..2000
RUST := --manifest-path native/Cargo.toml

.PHONY: help play demo demo-three test sim fuzz setup setup-test wheel wire lab deploy deploy-profile chaos chaos-hour evaluation \
  bench bench-loopback lint format clean

help:  ## this list, and the playbooks
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  make %-14s %s\n", $$1, $$2}'
	@grep -HLiE '^# .*(a|last) part of' deploy.yml playbooks/*.yml | xargs awk \
	  'FNR == 1 {sub(/^# /, ""); sub(/[.:;] .*|[.:]$$/, ""); printf "  ansible-playbook %-34s %s\n", FILENAME, $$0}'

play:  ## a cluster on this machine, without root, and a page on which you kill its processes (PLAY="--hosts 3")
	@scripts/play $(PLAY)

demo: export ANSIBLE_INVENTORY := inventory/lab.yml
demo: setup  ## everything: four hosts, deployed, clients, kills, a report
	@echo "==> four hosts"; lab/hosts up
	@echo "==> deploy"; ansible-playbook deploy.yml
	@echo "==> $(WINDOWS) kills, one in each $(WINDOW_SECONDS) s, while clients post and read"
	lab/hosts exec $(VENV)/sns-chaos run --windows $(WINDOWS) --window-seconds $(WINDOW_SECONDS)

demo-three: export LAB_PREFIX := tinysns-lab-three
demo-three: setup  ## the same with three hosts, in a lab of its own beside the other one
	@echo "==> three hosts"; lab/hosts up --hosts 3
	@echo "==> deploy"; ansible-playbook -i inventory/lab-three.yml deploy.yml
	@echo "==> $(WINDOWS) kills, one in each $(WINDOW_SECONDS) s, while clients post and read"
	lab/hosts exec $(VENV)/sns-chaos run -i inventory/lab-three.yml \
	  --windows $(WINDOWS) --window-seconds $(WINDOW_SECONDS)
	@echo "==> to use it: export LAB_PREFIX=$(LAB_PREFIX); to remove it: LAB_PREFIX=$(LAB_PREFIX) lab/hosts purge"

test: setup-test  ## all tests: unit, native, loopback, lab
	scripts/run_tests

sim: setup  ## the consensus members through seeded faults in virtual time (SEEDS=0..2000)
	cargo run --quiet --locked --release --manifest-path native/Cargo.toml --bin sim -- run --seeds $(SEEDS)

fuzz: export FUZZ ?= 60
fuzz: setup-test  ## random bytes and messages, to every method of every port (FUZZ=60 times as many as `make test`)
	$(VENV)/pytest -q --timeout=0 tests/integration/test_doors.py -k harm

setup:  ## install what running needs
	@scripts/setup run

setup-test:  ## install what tests and lint need
	@scripts/setup test

wheel: setup  ## this package as a wheel in build/wheels, with the consensus member compiled for this type of machine
	rm -rf build/lib*  # setuptools would put deleted modules into the wheel
	$(VENV)/python -m pip wheel --quiet --no-deps --no-build-isolation --wheel-dir build/wheels .

wire: setup  ## compile proto/ into src/tinysns/wire
	scripts/generate_wire

lab: setup  ## boot the four hosts of the lab
	lab/hosts up

deploy: setup  ## deploy to the default inventory (the lab)
	ansible-playbook deploy.yml

deploy-profile: export ANSIBLE_CALLBACK_PLUGINS := playbooks/callback_plugins
deploy-profile: setup  ## the same, and where its time went, compared with a task that does nothing
	began=$$(date +%s%N); ansible router:masters -m ansible.builtin.command -a true >/dev/null; \
	  NOTHING_MS=$$((($$(date +%s%N) - began) / 1000000)) ANSIBLE_CALLBACKS_ENABLED=durations ansible-playbook deploy.yml

chaos: setup  ## every fault that the lab's hosts can have, one in each 30 s (CHAOS="--faults kill --windows 12")
	lab/hosts exec $(VENV)/sns-chaos run --faults all $(CHAOS)

chaos-hour: setup  ## the assignment's own rules: one kill per 30 s, of any process, for an hour
	lab/hosts exec $(VENV)/sns-chaos run --faults kill --windows 120 --writers 1 --followers 2 $(CHAOS)

evaluation: setup  ## the assignment's own evaluation of what is deployed, into docs/evaluation.md (about five minutes)
	lab/hosts exec $(VENV)/python -m chaos.evaluation $(EVALUATION)

bench: setup  ## figures into build/bench
	lab/hosts exec $(VENV)/python -m chaos.bench

bench-loopback: setup  ## figures of nine processes on this machine, no lab (BENCH="--against COMMIT --quick")
	$(VENV)/python -m chaos.bench.loopback $(BENCH)

lint: setup-test  ## every linter
	scripts/run_lint

format: setup-test  ## let the formatters write
	ruff format .
	ruff check --fix .
	cargo fmt $(RUST)

clean:  ## remove what was built (not the lab)
	rm -rf build .venv native/target src/tinysns.egg-info src/raftnode.abi3.so
	-git worktree prune
