namespace: tinysns  # noqa: galaxy[no-repository] (only a publication on Galaxy needs that address)
name: cluster
version: 0.10.0
description: Deploys and operates Tiny SNS, a small social network service that is replicated with Raft
readme: README.md
authors: [The Tiny SNS authors]
license_file: LICENSE
tags: [application, infrastructure, linux]
# Hosts get the service from a release file, so the collection has only the sources that the control machine reads.
build_ignore:
  - .*
  - "*.cfg"
  - "*.in"
  - "*.toml"
  - "*.lock"
  - Makefile
  - setup.py
  - backups
  - bench
  - build
  - chaos
  - collections
  - dist
  - examples
  - inventory
  - lab
  - monitoring
  - native
  - pki
  - playbooks/collections
  - proto
  - requirements
  - tests
  - src/[!t]*
  - src/*.egg-info
  - src/tinysns/[!_dls]*  # keeps the version, the domain,
  - src/tinysns/local/[!a]*  # the code that creates certificates,
  - src/tinysns/s[!t]*  # and the formats of the database and its backups
