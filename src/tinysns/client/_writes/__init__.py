"""Number the writes of a session, and send them until they are answered."""
