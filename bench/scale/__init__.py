"""`make bench-scale`: measures how reads grow with readers, and what readers cost the leader."""
