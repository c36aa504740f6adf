#!/usr/bin/python3
"""Creates, changes and removes several files and folders in one task.

    put_files:
      files:
        - {path: /etc/example/a.toml, content: "a = 1", owner: root, group: root, mode: "0644"}

- Without `content`, the path is a folder. `owner` and `group` are root by default, and `mode` is text.
- `{path: ..., gone: true}` removes a file, or a folder with everything in it.
- Missing parent folders are created. A file appears under its name only when it is complete.

One task for all files is faster than a task for each, because Ansible's own work dominates a deploy that changes
nothing. This module needs none of Ansible's Python code on the host. Each task would compile that code again, which
takes two thirds of its time.
"""

from __future__ import annotations  # Ansible may use an older Python on the host than the service

import json
import os
import shutil
import sys
import tempfile
from pathlib import Path

# Ansible puts the arguments here, as JSON. It never has three quotes in a row, so it cannot end this raw string.
ARGUMENTS = r"""<<INCLUDE_ANSIBLE_MODULE_JSON_ARGS>>"""


def main() -> None:
    arguments = json.loads(ARGUMENTS)
    os.umask(0o022)  # not the one of root
    differences = []
    try:
        for file in arguments["files"]:
            differences += put(**file, dry=arguments["_ansible_check_mode"])
    except (OSError, LookupError) as problem:  # LookupError: unknown user or group
        print(json.dumps({"failed": True, "msg": f"cannot write {file['path']}: {problem}"}))
        sys.exit(1)
    # Without --diff, no contents are returned, because files may contain keys.
    print(json.dumps({"changed": bool(differences), "diff": differences if arguments["_ansible_diff"] else []}))


def put(
    path: str, mode: str = "", content: str | None = None, owner: str = "root", group: str = "root",
    gone: bool = False, *, dry: bool,
) -> list[dict[str, str]]:  # fmt: skip
    """Applies one entry of `files`; with `dry`, only compares. Returns the differences in the format of Ansible."""
    before, after = look(Path(path)), "" if gone else describe(owner, group, mode, content)
    if before == after:
        return []
    if not dry and gone:
        remove = os.unlink if os.path.islink(path) or not os.path.isdir(path) else shutil.rmtree
        remove(path)
    elif not dry:
        write(Path(path), content, owner, group, int(mode, 8))
    return [{"before_header": path, "after_header": path, "before": before, "after": after}]


def describe(owner: str, group: str, mode: str, content: str | None) -> str:
    """Owner, mode and content as text, to compare and to show."""
    return f"{owner}:{group} {mode}\n{'' if content is None else content}"


def look(path: Path) -> str:
    """Describes the file or folder on the host; empty if there is none."""
    try:
        mode = path.stat().st_mode
        content = None if path.is_dir() else path.read_text(encoding="utf-8", errors="replace")
        return describe(path.owner(), path.group(), f"{mode & 0o7777:04o}", content)
    except FileNotFoundError:
        return ""
    except KeyError:  # the id of the owner or group has no name
        return "of an unknown owner\n"


def write(path: Path, content: str | None, owner: str, group: str, mode: int) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    if content is None:
        path.mkdir(exist_ok=True)
        shutil.chown(path, owner, group)
        path.chmod(mode)
        return
    descriptor, draft = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")  # with mode 0600
    try:
        with open(descriptor, "w", encoding="utf-8") as file:
            file.write(content)
            shutil.chown(draft, owner, group)
            os.fchmod(descriptor, mode)
            file.flush()
            os.fsync(descriptor)
        os.replace(draft, path)
    except BaseException:
        os.unlink(draft)
        raise


if __name__ == "__main__":
    main()
