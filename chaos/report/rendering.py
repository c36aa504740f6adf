"""Renders the templates of reports, and of the page of the evaluation."""

import os
import platform
from collections.abc import Iterator
from pathlib import Path

import jinja2

from chaos.records.counts import counted


def render_page(package: str, template: str, **values: object) -> str:
    """Render a template of a package. It also receives `machine`, a description of this machine."""
    return "".join(render_parts(package, template, **values))


def render_parts(package: str, template: str, **values: object) -> Iterator[str]:
    """Yield the page of `render_page` piece by piece."""
    environment = jinja2.Environment(
        loader=jinja2.PackageLoader(package, ""),
        autoescape=jinja2.select_autoescape(["html.j2"]),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.get_template(template).generate(machine=machine(), **values)


def machine() -> str:
    """Describe the cores, the memory and the kernel of this machine."""
    cpus = Path("/proc/cpuinfo")
    lines = (line.partition(":") for line in (cpus.read_text() if cpus.exists() else "").splitlines())
    model = next((value.strip() for key, _, value in lines if key.strip() == "model name"), platform.machine())
    gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    cores = counted(os.cpu_count() or 1, "core")
    return f"{cores} ({model}), {gib:.0f} GiB of memory, {platform.system()} {platform.release()}"
