"""The benchmarks, and the writer of the figures in the docs. They run in a checkout, and are not installed."""
