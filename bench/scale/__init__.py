"""`make bench-scale`: measures how read throughput grows with hosts, and what read replicas cost the leader."""
