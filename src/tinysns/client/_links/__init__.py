"""Routes from the routers, and links to the masters. Each link has one stream for writes and one for timelines."""
