"""Routing: the table of masters, and the policies that choose one for a client."""
