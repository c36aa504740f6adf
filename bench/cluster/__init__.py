"""The measurements of the evaluation, on a cluster that is already running."""
