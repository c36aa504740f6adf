"""Repeat a read, or resume a timeline, on one master after the other."""
