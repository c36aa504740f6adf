"""The entry point of `sns-chaos`. pip installs the command even without the packages that it needs."""

import sys

_COULD_NOT_RUN = 4  # as in command.py, which imports these packages


def main() -> None:
    if sys.platform == "win32":
        problem = "it needs Linux or macOS; on Windows, run it in WSL"
    else:
        try:
            from chaos import cli
        except ModuleNotFoundError as e:
            problem = f"{e.name} is not installed; in a checkout, run `pip install '.[chaos]'` or `make setup`"
        else:
            cli.main()
            return
    print(f"sns-chaos: {problem}", file=sys.stderr)
    sys.exit(_COULD_NOT_RUN)
