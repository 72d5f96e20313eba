// Holds back a listing or request of a guest who has no way to sign in again, and asks for one.
// This is not a module, so that it is cached and ready before the form can be submitted.
"use strict";

(() => {
  const SKIPPED = "passby-sign-in-skipped";
  const LISTS_OR_REQUESTS = new RegExp(`^/(${[
    "offer", "look", "photo/offers", "at-home/[^/]+/offer", "routes/[^/]+/publish",
    "thing/[^/]+/(ask|take|send-price)", "price-offers", "bundle/[^/]+/review",
    "routes/pickups/[^/]+/request", "refills/[^/]+/subscribe",
  ].join("|")})$`);
  let isAnswered = sessionStorage.getItem(SKIPPED) !== null;

  function ask(form, submitter) {
    const dialog = document.getElementById("sign-in-prompt").content.firstElementChild.cloneNode(true);
    function proceed() {
      isAnswered = true;
      dialog.close();
      form.requestSubmit(submitter?.form === form ? submitter : null);  // A live update may replace it.
    }
    dialog.addEventListener("close", () => dialog.remove());
    dialog.querySelector("[data-skip]").addEventListener("click", () => {
      sessionStorage.setItem(SKIPPED, "");
      proceed();
    });
    // `guest.js` restores this when the guest is back from the other page. Drafts restore themselves.
    for (const link of dialog.querySelectorAll("a")) {
      link.addEventListener("click", () => sessionStorage.setItem("passby-unsent-form", JSON.stringify({
        page: location.pathname,
        action: form.getAttribute("action"),
        position: [...document.querySelectorAll(`form[action="${CSS.escape(form.getAttribute("action"))}"]`)].indexOf(form),
        values: form.hasAttribute("data-draft") ? [] : [...new FormData(form)].filter(([, value]) => typeof value === "string"),
        notice: dialog.dataset.unsent,
      })));
    }
    document.body.append(dialog);
    dialog.showModal();
    // Offline, the dialog still has its other choices.
    import("/static/add_passkey.js").then(({ activate }) => activate(dialog.querySelector("[data-add-passkey]"), proceed), () => {});
  }

  addEventListener("submit", (event) => {
    const { target: form, submitter } = event;
    const { pathname } = new URL(form.getAttribute("action") ?? "", location.href);
    const isFinal = form.getAttribute("method") === "post" && !submitter?.formNoValidate;
    if (isAnswered || !isFinal || !LISTS_OR_REQUESTS.test(pathname)) return;
    event.preventDefault();
    event.stopImmediatePropagation();
    ask(form, submitter);
  }, { capture: true });
})();
