"""The clients of a run. Each runs in a helper process, and records what it does and sees."""
