"""Signs a browser in to an existing guest account. Runs in the gateway.

Each way to sign in ends in a single-use sign-in link from the guest's node, which alone issues
sessions and notifies the guest.

accounts        finds the account of a passkey, an email address or a root key
phrase          verifies a signature made with the recovery phrase
email_codes     issues, sends and checks the codes
approvals       requests that wait for a signed-in browser
clients         the network address by which attempts are counted
routes          the JSON routes of the sign-in page, and their rate limit
pages           the sign-in page and the approval page
"""
