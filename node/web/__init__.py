"""The web app: server-rendered HTML pages that the node serves to the user's browsers."""
