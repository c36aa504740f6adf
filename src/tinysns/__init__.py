"""Tiny SNS: a small social network service that keeps serving while its processes are killed."""

import os

__version__ = "0.3.0.dev0"

# gRPC's core reads this once, when it is imported. By default, it logs every connection that ends. The errors that
# matter reach us as exceptions. Set the variable to see gRPC's log.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
# gRPC's fork support sometimes crashes the child with SIGSEGV. Our processes never use gRPC after a fork, and
# BlockingClient raises an error in the child.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
