// Keeps the offline copy of agreed trades up to date, and says when the connection is lost.
"use strict";

(() => {
  const SOON_MS = 200; // Changes come in bursts.
  const AGAIN_MS = 5000;
  const { classList } = document.documentElement;

  if (passbySession.isSavedPage) {
    // Return to the live page, but not while the user is writing a message.
    const timer = setInterval(async () => {
      const isWriting = () => [...document.querySelectorAll("input.text")].some(({ value }) => value);
      const response = await fetch("/missed", { signal: AbortSignal.timeout(AGAIN_MS) }).catch(() => null);
      if (!response?.ok || isWriting()) return;
      clearInterval(timer);
      location.reload();
    }, 2000);
    return;
  }

  const notice = document.getElementById("offline-notice").content.firstElementChild.cloneNode(true);
  document.addEventListener("passby:offline", () => {
    if (!notice.isConnected && !passbySession.isOver()) document.querySelector("main").prepend(notice);
  });
  document.addEventListener("passby:online", () => notice.remove());

  if (!savedTrades.isSupported || !navigator.serviceWorker) {
    classList.add("no-offline-copy");
    return;
  }

  let timer = 0;
  let isRegistered = false;
  function update(afterMs = SOON_MS) {
    clearTimeout(timer);
    timer = setTimeout(async () => {
      if (passbySession.isOver()) return;
      try {
        await savedTrades.update();
        if (!isRegistered) isRegistered = Boolean(await navigator.serviceWorker.register("/worker.js"));
        classList.toggle("no-offline-copy", !isRegistered);
      } catch (error) {
        // Retry network errors only. A full disk or an untrusted certificate will not go away.
        if (["TypeError", "TimeoutError", "AbortError"].includes(error.name)) update(AGAIN_MS);
        else classList.add("no-offline-copy");
      }
    }, afterMs);
  }
  for (const kind of ["trades", "messages", "news"]) document.body.addEventListener(kind, () => update());
  update(0);
})();
