"""Writes and reads the files of a run. The checks, the measures and the report know nothing else."""
