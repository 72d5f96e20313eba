"""Rides and commutes, and the listings that lie along their routes."""
