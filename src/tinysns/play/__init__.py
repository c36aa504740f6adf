"""`sns play`: a cluster on this machine, and a page on which you kill its processes and watch what happens."""
