"""Tiny SNS: a small social network service that keeps serving while its processes are killed."""

import os

__version__ = "0.10.0"

# With gRPC's fork support, forked children of a program with an open client crash, even if they never use gRPC.
# gRPC reads the variable when it is imported. Without this default, each user of `multiprocessing` would have to find
# the variable.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
