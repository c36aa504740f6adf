"""Computes what each fault cost the clients, from the records of a run. Start with costs.py."""
