"""python -m tinysns.lessons NAME: run a lesson for the playground's page, and print each line as JSON."""

import os
import sys
from contextlib import suppress

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC

# isort: split
import msgspec

from tinysns.lessons.running import run

with suppress(BrokenPipeError):  # the playground has ended
    run(sys.argv[1], lambda line: os.write(sys.stdout.fileno(), msgspec.json.encode(line) + b"\n"))
