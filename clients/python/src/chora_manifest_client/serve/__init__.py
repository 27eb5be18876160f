"""Makes a server a service with one call."""
