"""Reads from this master's own database: who may read, what a query returns, and where it runs."""
