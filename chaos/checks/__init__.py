"""Checks the histories of a run against a model of correct behaviour. All functions are pure."""
