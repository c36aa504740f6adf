"""Writes the reports of a run."""

from chaos.report.build import build, publish

__all__ = ["build", "publish"]
