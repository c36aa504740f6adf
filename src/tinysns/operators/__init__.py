"""What operators ask of a cluster: its status, its health, and changes of its members."""
