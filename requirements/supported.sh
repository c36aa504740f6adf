#!/usr/bin/env bash
# shellcheck disable=SC2034  # other scripts read the variables
# The versions that Tiny SNS supports, oldest first. The set-up and the tests read them here.
# tests/test_versions.py compares every other place that names one. CONTRIBUTING.md says which command runs which.

pythons="3.11 3.12 3.13 3.14"  # for the service, the chaos runner and the tests
pythons_for_pip="3.15"  # further ones that only `pip install` supports: some locked packages have no wheels for them
bootstrap_python="3.9"  # enough to fetch one of these, and to run the playbooks' programs on a host
ansibles="2.14 2.22"  # the oldest and the newest ansible-core
debians="11 12 13"  # for hosts, and for the commands that need no root
debians_for_lab="12 13"  # for the lab's machine
