"""The replicated state on disk: users, follows, posts and sessions, in one SQLite file."""
