# README.md describes this setting.
base_packages: []
