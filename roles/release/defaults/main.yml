# README.md describes this setting.
release_keep: 3
