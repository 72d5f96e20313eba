// Shows that something waits, also while no page is open. The node puts the words before this.
"use strict";

self.addEventListener("push", (event) => {
  let text = WORDS;
  try {
    text = event.data.json().text;
  } catch {
    // A push service may have no room for them.
  }
  const shown = { body: text, tag: "news", renotify: true, icon: "/static/drawn/mark-192.png" };
  event.waitUntil(self.registration.showNotification("passby", shown));
});

self.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil((async () => {
    const [open] = await self.clients.matchAll({ type: "window" });
    if (open) await open.focus();
    else await self.clients.openWindow("/");
  })());
});
