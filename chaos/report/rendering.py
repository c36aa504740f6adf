"""Renders the templates of reports, and of the page of the evaluation."""

import os
import platform
from collections.abc import Iterator
from pathlib import Path

import jinja2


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
    lines = (line.partition(":") for line in Path("/proc/cpuinfo").read_text().splitlines())
    model = next((value.strip() for key, _, value in lines if key.strip() == "model name"), platform.machine())
    kib = int(Path("/proc/meminfo").read_text().split()[1])
    return f"{os.cpu_count()} cores ({model}), {kib / 2**20:.0f} GiB of memory, Linux {platform.release()}"
