"""Measures the figures in the docs, and writes them into marked blocks of the pages."""
