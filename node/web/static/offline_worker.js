// The part of the service worker that shows saved pages when the node is unreachable. The node
// prepends `saved_trades.js`. Pages always come from the network when there is one.
"use strict";

(() => {
  // With one bar of signal, requests hang instead of failing. After `SLOW_MS`, a small request tells
  // a slow page from a dead connection.
  const SLOW_MS = 2500;
  const PROBE_MS = 4000;
  // Whether the latest page came from the cache. If so, its files must not wait for the network.
  let isOffline = false;

  const isReachable = () => fetch("/missed", { signal: AbortSignal.timeout(PROBE_MS) })
    .then(({ status }) => status < 500, () => false);

  async function savedPage(path, { onlyWithTrades = false } = {}) {
    const copy = await savedTrades.read();
    if (onlyWithTrades && !Object.keys(copy?.trades ?? {}).length) return undefined;
    // A guest who has been signed out still gets the page with their backups (`host_gone.js`).
    if (!copy) return caches.match("/kept");
    const headers = new Headers(copy.headers);
    headers.set("Content-Type", "text/html; charset=utf-8");
    headers.delete("Content-Length");
    headers.delete("Content-Encoding");
    return new Response(savedTrades.pageOf(copy, path) ?? copy.fallback, { headers });
  }

  async function navigate(request) {
    const { pathname } = new URL(request.url);
    const online = fetch(request).catch(() => null);
    const slow = new Promise((resolve) => setTimeout(resolve, SLOW_MS, "slow"));
    const first = await Promise.race([online, slow]);
    let saved;
    // A host or a reverse proxy answers with 502 to 504 while the node behind it is down.
    if (first === "slow" || first?.status > 501) {
      // A proxy's error page does not tell a guest where else to go. 503 is passby's own page.
      saved = await savedPage(pathname, { onlyWithTrades: first === "slow" || first.status === 503 });
      const arrived = new Promise((resolve) => online.then((page) => page?.status < 500 && resolve(true)));
      if (saved && await Promise.race([isReachable(), arrived])) saved = undefined;
    }
    if (!saved && !await online) saved = await savedPage(pathname);
    isOffline = saved !== undefined;
    return saved ?? await online ?? Response.error();
  }

  async function file(request) {
    // `host_gone.js` stores its files without a version in the URL.
    return await savedTrades.file(request) ?? await caches.match(request, { ignoreSearch: true }) ?? fetch(request);
  }

  self.addEventListener("install", () => self.skipWaiting());
  self.addEventListener("activate", (event) => event.waitUntil(self.clients.claim()));
  self.addEventListener("fetch", (event) => {
    const { request } = event;
    if (request.method !== "GET") return;
    if (request.mode === "navigate") event.respondWith(navigate(request));
    else if (isOffline && request.cache !== "no-store" && request.url.startsWith(`${location.origin}/static/`)) {
      event.respondWith(file(request));
    }
  });

  // A push may announce an accepted or finished trade while no page is open.
  async function updateAfterPush() {
    const copy = await savedTrades.read();
    if (!copy) return;
    // Pass the same challenge as a page (`live.js`) before sending the session token.
    const [challenge, expected] = copy.proof.split(" ");
    if (expected) {
      const response = await fetch(challenge, { credentials: "omit", signal: AbortSignal.timeout(PROBE_MS) });
      if (await response.text() !== expected) return;
    }
    await savedTrades.update();
  }
  self.addEventListener("push", (event) => event.waitUntil(updateAfterPush().catch(() => {})));
})();
