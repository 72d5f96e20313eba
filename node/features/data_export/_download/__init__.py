"""The readable export as a download in the web app, which is a guest's only way to get it."""
