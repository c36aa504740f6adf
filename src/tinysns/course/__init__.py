"""The course interfaces, for masters and for the proxy of routers on port 3010."""
