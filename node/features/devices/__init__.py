"""Device management: add or revoke a device, resolve a fork, and set up a trip device."""
