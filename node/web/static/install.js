// Invites the user to install the app, at the end of the home page. The invitation appears only if
// the browser offers installation, and never again once it has been dismissed.
"use strict";

addEventListener("beforeinstallprompt", (offer) => {
  const DISMISSED = "passby-install-dismissed";
  const { storage, isOver } = passbySession;
  offer.preventDefault(); // Chrome on Android would otherwise show a banner of its own.
  if (storage?.getItem(DISMISSED) || isOver()) return;

  const card = document.getElementById("install-card").content.firstElementChild.cloneNode(true);
  const dismiss = () => {
    storage?.setItem(DISMISSED, "1");
    card.remove();
  };
  card.querySelector("[data-does=dismiss]").addEventListener("click", dismiss);
  card.querySelector("[data-does=install]").addEventListener("click", async () => {
    card.remove(); // An offer can be used only once.
    await offer.prompt();
    if ((await offer.userChoice).outcome === "dismissed") dismiss();
  });
  addEventListener("appinstalled", () => card.remove());
  document.getElementById("install")?.remove();
  document.querySelector("main").append(card);
});
