"""The course interface of 2026."""
