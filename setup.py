"""Adds the consensus member to the package where it can be compiled. Everywhere else, pip installs only the client.

TINYSNS_CLIENT_ONLY=1 leaves the member out on any machine. All other settings are in pyproject.toml.
"""

import os
import platform
import shutil
import sys
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.errors import CompileError

sys.path.insert(0, str(Path(__file__).parent / "scripts"))
from releases import BuildError, member


class BuildMember(build_ext):
    def build_extension(self, extension: Extension) -> None:
        destination = Path(self.get_ext_fullpath(extension.name))
        destination.parent.mkdir(parents=True, exist_ok=True)
        try:
            shutil.copyfile(member.ensure(for_hosts=False), destination)
        except BuildError as e:
            raise CompileError(f"{e}, or set TINYSNS_CLIENT_ONLY=1 to install only the client") from e


can_have_member = not member.missing_tool() or (sys.platform == "linux" and member.is_current(for_hosts=False))
if os.environ.get("TINYSNS_CLIENT_ONLY") == "1" or not can_have_member:
    setup()
else:
    tags = {"py_limited_api": "cp311"}  # one wheel for Python 3.11 and all later versions
    if member.is_current(for_hosts=True):
        tags["plat_name"] = f"manylinux_2_{member.GLIBC_MINOR}_{platform.machine()}"
    setup(
        ext_modules=[Extension("raftnode", sources=[], py_limited_api=True)],
        cmdclass={"build_ext": BuildMember},
        options={"bdist_wheel": tags},
    )
