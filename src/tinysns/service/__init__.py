"""The service: accounts, follows, posts and timelines, and the gRPC interfaces to them."""
