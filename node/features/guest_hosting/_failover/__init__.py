"""Lets a guest continue on another node of the community after the loss of their host.

files      what the operator's node publishes to the gateway, the CLI and guests' nodes
host       runs in the operator's node: clears guests to sign, and copies the mail they receive
guest      runs in a guest's node: asks for that clearance, and protects received mail
changes    runs in a guest's node: decides when a new backup is due
recovery   runs in the gateway: admits the guests of the other nodes
"""
