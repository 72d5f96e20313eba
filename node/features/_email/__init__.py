"""Email: a confirmed address for each account, and notifications over the operator's SMTP server.

| Module | Job |
|---|---|
| `smtp`, `failures` | Send one message from any process, and report failures to the operator |
| `state`, `address` | The stored records, and the syntax and look-up of an address |
| `account`, `quota` | Confirm, change and remove the address, within rate limits |
| `digest` | Decides when unread notifications are mailed |
| `wording` | The text of each email |
| `unsubscribe` | One-click unsubscribe (RFC 8058) |
| `service`, `pages`, `commands` | Connect these to the node, the web app and the CLI |
"""
