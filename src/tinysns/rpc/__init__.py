"""gRPC servers, channels, access checks and errors, shared by all processes."""
