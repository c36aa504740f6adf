"""The router: the table of masters, the routes for clients, and the gateway for course clients."""
