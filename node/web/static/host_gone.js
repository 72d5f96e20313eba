// The part of a guest's service worker that caches the page from which the guest can download the
// backups stored in this browser. `offline_worker.js` shows it if the host is unreachable and no
// trades are saved, as after a sign-out.
const PAGES = "passby-page";
const NEEDED = ["/kept", "/static/style.css", "/static/kept.js", "/static/art/mark.svg"];

self.addEventListener("install", (event) => {
  event.waitUntil(caches.open(PAGES).then((cache) => cache.addAll(NEEDED)));
});
