"""A guest's ways to sign in, as seen from inside the account.

passkeys         the stored passkeys
ceremonies       WebAuthn registration and authentication
challenges       single-use challenges that need no state until they are answered
browser_names    describes a browser to its user
feature          runs in the guest's node: changes the passkeys, and notifies of sign-ins
methods          the ways to sign in that an account has
pages, prompts   the settings page, and the requests to add a passkey or save the phrase

The gateway checks the credentials of signed-out browsers, in `guest_hosting._sign_in`.
"""
