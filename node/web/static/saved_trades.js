// The offline copy of the user's agreed trades, in Cache Storage. Runs in pages and in the service
// worker.
//
// The copy is one response of `GET /offline/trades`, which holds every saved page. Replacing it is
// atomic, so a finished trade disappears with the next update.
"use strict";

const savedTrades = (() => {
  const CACHE = "passby-saved";
  const COPY = "/offline/trades";
  // A revoked browser that never connects again stops showing its copy after this long.
  const MAX_AGE_MS = 30 * 24 * 3600 * 1000;
  const TIMEOUT_MS = 30_000;
  const isSupported = "caches" in self && "locks" in navigator;

  // Updates and deletions take turns, so that an older response never replaces a newer one.
  const inTurn = (work) => navigator.locks.request(CACHE, work);
  const match = (request) => caches.match(request, { cacheName: CACHE, ignoreVary: true });

  // Return the stored copy with its response headers, or null if there is none or it has expired.
  async function read() {
    const response = isSupported && await match(COPY);
    if (!response) return null;
    if (Date.now() - Number(response.headers.get("X-Saved-At")) > MAX_AGE_MS) {
      await caches.delete(CACHE);
      return null;
    }
    return { ...await response.json(), headers: response.headers };
  }

  // Return the saved page of the trade that a URL path belongs to, or undefined.
  function pageOf(copy, path) {
    const [, id] = path.match(/^\/trade\/([0-9a-f]{8,})(?:\/|$)/) ?? [];
    return id && Object.entries(copy.trades).find(([trade]) => trade.startsWith(id))?.[1];
  }

  async function download() {
    const stored = await read();
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const response = await fetch(`${COPY}?have=${encodeURIComponent(stored?.version ?? "")}`, { signal });
    if (response.status === 401) await caches.delete(CACHE);
    if (response.status !== 200) return;
    const text = await response.text();
    const { build, files } = JSON.parse(text);
    const cache = await caches.open(CACHE);
    // Store the files first, so that a saved page never lacks them.
    const needed = files.filter((file) => stored?.build !== build || !stored.files.includes(file));
    await Promise.all(needed.map(async (file) => {
      const answer = await fetch(file, { signal });
      if (!answer.ok) throw new Error(`${file}: ${answer.status}`);
      await cache.put(file, answer);
    }));
    const headers = new Headers(response.headers);
    headers.set("X-Saved-At", Date.now());
    await cache.put(COPY, new Response(text, { headers }));
    for (const file of stored?.files ?? []) if (!files.includes(file)) await cache.delete(file);
  }

  return {
    isSupported,
    read,
    pageOf,
    file: match,
    // Bring the copy up to date. Rejects if the node is unreachable, and then keeps the old copy.
    update: () => inTurn(download),
    async forget() {
      if (!isSupported) return;
      await caches.delete(CACHE);
      await inTurn(() => caches.delete(CACHE)); // in case an update was in progress
      const worker = self.registration ?? await navigator.serviceWorker?.getRegistration();
      for (const notification of await worker?.getNotifications?.() ?? []) notification.close();
    },
  };
})();
