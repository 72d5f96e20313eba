"""A 390 px phone with Chromium's virtual authenticator, and a host that it reaches over HTTPS."""

import base64
import hashlib
from contextlib import closing, contextmanager

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from playwright.sync_api import expect
from tests.browser.browser_guests import phone
from tests.browser.street import chromium
from tests.mail_server import mail_server
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.web.self_signed_certificate import write_certificate

DOMAIN = "market.test"
RECORD_PRF = """
if (window.PublicKeyCredential) {
    const original = PublicKeyCredential.prototype.getClientExtensionResults;
    PublicKeyCredential.prototype.getClientExtensionResults = function () {
        const results = original.call(this);
        if (results.prf?.results) recordPrf([...new Uint8Array(results.prf.results.first)]);
        return results;
    };
}"""


@contextmanager
def https_host(playwright, folder):
    """Yield a running host with open sign-up, and the attributes `origin`, `mail` and `browser`."""
    host, chain, key = Operator(folder / "ada"), folder / "chain.pem", folder / "key.pem"
    write_certificate(chain, key, DOMAIN)
    settings = {"certificate": chain, "certificate_key": key, "place": "Egelantiersgracht 12"}
    for name, value in (settings | {"guests_open": "true", "guests_board": "true"}).items():
        host.home.change_setting(name, str(value))
    host.origin = f"https://{DOMAIN}:{host.home.config().guests.rpartition(':')[2]}"
    public_key = x509.load_pem_x509_certificate(chain.read_bytes()).public_key()
    spki = hashlib.sha256(public_key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo))
    flags = (
        f"--ignore-certificate-errors-spki-list={base64.b64encode(spki.digest()).decode()}",
        f"--host-resolver-rules=MAP *{DOMAIN} 127.0.0.1",
        "--no-proxy-server",
    )
    with mail_server(folder) as host.mail, closing(chromium(playwright, *flags)) as host.browser:
        host.mail.configure(host.home)
        host.start()
        try:
            host.wait_until_up()
            host.wait_until_open()
            yield host
        finally:
            host.stop()


class PasskeyPhone:
    """Records the page's requests, and each PRF output that its scripts read."""

    def __init__(self, host, page, requests):
        self.host, self.page, self.requests, self.prf_outputs = host, page, requests, set()
        self.devtools = page.context.new_cdp_session(page)
        self.devtools.send("WebAuthn.enable")
        page.expose_function("recordPrf", lambda output: self.prf_outputs.add(bytes(output)))
        page.add_init_script(RECORD_PRF)

    def add_authenticator(self, *, has_prf=True):
        options = {"protocol": "ctap2", "ctap2Version": "ctap2_1", "transport": "internal"}
        options |= dict.fromkeys(("hasResidentKey", "hasUserVerification", "isUserVerified"), True)
        self.authenticator = self.devtools.send(
            "WebAuthn.addVirtualAuthenticator", {"options": options | {"hasPrf": has_prf}}
        )

    def open(self, path):
        self.page.goto(self.host.origin + path)

    def tap(self, button):
        self.page.get_by_role("button", name=button, exact=True).click()

    def sign_up(self, name):
        """Accept the defaults, on a personal link so that a busy machine causes no wait."""
        self.page.goto(self.host.command("add", name, "--anyway")["link"])
        self.tap("Create account")
        self.expect_signed_in(name)

    def expect_signed_in(self, name):
        expect(self.page.locator(f"body[data-name={name}]")).to_be_attached()

    def clear_site_data(self):
        self.page.goto("about:blank")
        everything = {"origin": self.host.origin, "storageTypes": "all"}
        self.devtools.send("Storage.clearDataForOrigin", everything)
        assert self.page.context.cookies() == []


@contextmanager
def passkey_phone(host):
    with phone(host.browser) as (page, requests):
        yield PasskeyPhone(host, page, requests)
