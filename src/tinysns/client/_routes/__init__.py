"""Find the routers, and follow the route that they report."""
