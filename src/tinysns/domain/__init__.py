"""Rules and values, without IO, clocks, randomness, gRPC or logging."""
