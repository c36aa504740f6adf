"""`sns shell`: the interactive screen of the course client, built on the client library. It starts in commands.py."""
