"""Importing this module silences gRPC's log in one of our own programs. The client library never imports it.

gRPC reads the variable once, so import it before anything that imports `grpc`.
"""

import os

# By default, gRPC logs every connection that ends. The errors that matter reach us as exceptions.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
