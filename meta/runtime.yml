requires_ansible: ">=2.14.0"  # noqa: meta-runtime[unsupported-version] (Debian 12 still ships it)
