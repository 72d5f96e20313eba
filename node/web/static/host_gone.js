// Offline fallback for a guest's service worker. If the host is unreachable, it serves the cached
// page from which the guest can download the backups stored in this browser.
const PAGES = "passby-page";
const NEEDED = ["/kept", "/static/style.css", "/static/kept.js", "/static/art/mark.svg"];

self.addEventListener("install", (event) => {
  event.waitUntil(caches.open(PAGES).then((cache) => cache.addAll(NEEDED)).then(() => self.skipWaiting()));
});
self.addEventListener("activate", (event) => event.waitUntil(self.clients.claim()));
self.addEventListener("fetch", (event) => {
  const { request } = event;
  const isPage = request.mode === "navigate";
  if (request.method !== "GET" || !(isPage || NEEDED.includes(new URL(request.url).pathname))) return;
  const kept = () => caches.open(PAGES).then((cache) => cache.match(isPage ? "/kept" : request.url));
  event.respondWith(fetch(request).catch(kept));
});
