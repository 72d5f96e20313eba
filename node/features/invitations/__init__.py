"""Invitation web pages for people who have not installed passby."""
