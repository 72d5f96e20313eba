// Service worker that shows push notifications, even when no page is open. The node prepends
// `WORDS`, the translated default text, when it serves this script.
"use strict";

self.addEventListener("push", (event) => {
  let text = WORDS;
  try {
    text = event.data.json().text;
  } catch {
    // Some push services cannot carry a payload. Use the default text.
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
