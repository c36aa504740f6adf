# README.md describes each setting.
release_file: ""
release_keep: 3
