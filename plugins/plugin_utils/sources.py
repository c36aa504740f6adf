"""Reads the content that a file on a host must have."""

from pathlib import Path
from typing import Any

from ansible.plugins.loader import lookup_loader


def content(source: str, loader: Any, templar: Any, variables: Any) -> bytes:
    """Return the file on the control machine. A name that ends in `.j2` is a template. Raises OSError."""
    if not source.endswith(".j2"):
        return Path(source).read_bytes()
    template = lookup_loader.get("ansible.builtin.template", loader=loader, templar=templar)
    return str(template.run([source], variables)[0]).encode()
