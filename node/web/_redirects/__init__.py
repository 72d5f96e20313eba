"""Redirects whose target comes from the request."""
