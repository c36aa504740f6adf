"""Importing this module sets gRPC's variables for one of our own programs. The client library never imports it.

gRPC reads them once, so import it before anything that imports `grpc`.
"""

import os

# By default, gRPC logs every connection that ends. The errors that matter reach us as exceptions.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
# gRPC's fork support sometimes crashes the child with SIGSEGV. Our processes never use gRPC after a fork.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
