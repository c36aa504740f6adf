"""What users do: a mix of calls that arrive at random times, below and above the capacity of a cluster."""
