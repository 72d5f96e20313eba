// Live updates: when something changes on the node, the page regions of that kind reload
// themselves.
//
// Each page tracks the last event that it reflects, and asks the node what it has missed since. It
// does so on load, when it becomes visible and when it is notified of a change. Notifications carry
// no state, so it does not matter which tab receives them, or when.
//
// Browsers open at most six connections per host, and more tabs than that may be open. One visible
// tab therefore holds the event stream and notifies the others. A Web Lock selects that tab, and a
// tab releases the lock when it is hidden.
//
// While the node is down, any program could listen on its port and capture the session token. A
// page therefore first sends a challenge without cookies, and continues only if the response
// matches the value embedded in the page, which only the node can compute.
//
// Other scripts learn about the connection from events on `document`: `passby:offline`,
// `passby:online` and `passby:signed-out`. A page saved for offline use has no `data-seen`. It gets
// the challenge and the sign-out check, but no updates.
"use strict";

(() => {
  const AGAIN_MS = 2000;
  const SOON_MS = 300; // A restarting node is back quickly.
  const ANSWER_MS = 5000; // Otherwise a phone that has changed networks waits for minutes.
  const others = new BroadcastChannel("passby-live");
  const failed = new Set();
  let { seen } = document.body.dataset;
  let asking = 0;
  let isAsking = false;
  let isMore = false;
  let source;
  let failures = 0;
  let isBlanked = false;
  const emit = (name) => document.dispatchEvent(new Event(`passby:${name}`));
  const session = document.querySelector("meta[name=passby-session]")?.dataset.id;

  // Pass a response on, unless it shows that this page's session has ended.
  function signedIn(response) {
    const current = response.headers.get("Passby-Session");
    if (response.status !== 401 && (!current || !session || current === session)) return response;
    emit("signed-out");
    throw new TypeError("Failed to fetch");
  }

  const [question, expected] = document.body.dataset.proof.split(" ");
  const fetchFromAnybody = fetch;
  // Resolves to whether the server passes the challenge, or to null if there is no response.
  globalThis.isOurNode = async () => {
    if (isBlanked) return false;
    if (!expected || source?.readyState === EventSource.OPEN) return true;
    const asked = { credentials: "omit", signal: AbortSignal.timeout(ANSWER_MS) };
    const told = fetchFromAnybody(question, asked).then(signedIn).then((answer) => answer.text());
    return told.then((text) => text === expected, () => null);
  };
  // Apply the check to the requests of every script on the page.
  globalThis.fetch = async (address, request) => {
    if (!(await isOurNode())) throw new TypeError("Failed to fetch");
    return signedIn(await fetchFromAnybody(address, request));
  };
  document.addEventListener("passby:blanked", () => { isBlanked = true; });
  if (seen === undefined) return;

  // Ask for missed events, one request at a time. Events come in bursts, and one response covers
  // all.
  function ask(after = 0) {
    clearTimeout(asking);
    asking = setTimeout(async () => {
      if (document.hidden || isBlanked) return;
      if (isAsking) {
        isMore = true;
        return;
      }
      isAsking = true;
      try {
        const signal = AbortSignal.timeout(ANSWER_MS);
        const answer = await (await fetch(`/missed?seen=${seen}`, { signal })).json();
        seen = answer.seen;
        if (failures) emit("online");
        failures = 0;
        const kinds = new Set([...answer.kinds, ...failed]);
        failed.clear();
        if (kinds.size) coming.clear();
        for (const kind of kinds) htmx.trigger(document.body, kind);
      } catch {
        failures += 1;
        if (failures > 1) emit("offline"); // A single failure is usually a restart.
        ask(AGAIN_MS);
      }
      isAsking = false;
      if (isMore) ask();
      isMore = false;
    }, after);
  }

  // All regions affected by a change request the same page, some only after finishing an earlier
  // update. Share one response between them until the next change.
  const coming = new Map();
  function fetchOnce(address, request) {
    if (!coming.has(address)) coming.set(address, fetch(address, request));
    return coming.get(address).then((answer) => answer.clone());
  }
  const heard = (region) => {
    const [kind, from] = (region.getAttribute("hx-trigger") ?? "").split(/[ ,]/);
    return from === "from:body" ? kind : null;
  };
  document.addEventListener("htmx:config:request", ({ detail: { ctx } }) => {
    if (heard(ctx.sourceElement)) ctx.fetch = fetchOnce;
  });
  // Retry a region that failed to load, because the node will not report that change again.
  document.addEventListener("htmx:error", ({ detail: { ctx } }) => {
    const kind = heard(ctx.sourceElement);
    if (ctx.response || !kind) return;
    failed.add(kind);
    ask(AGAIN_MS);
  });

  let waiting = null;
  let stop = () => {};

  // Hold the event stream open. Resolves when this tab is hidden, so that another can take over.
  function listen() {
    return new Promise((resolve) => {
      let again = 0;
      let isOver = false;
      const tell = () => {
        others.postMessage("");
        ask();
      };
      const open = async () => {
        const isOurs = await isOurNode();
        if (isOver) return;
        if (!isOurs) {
          again = setTimeout(open, isOurs === null && failures < 2 ? SOON_MS : AGAIN_MS);
          return;
        }
        source = new EventSource(`/live?seen=${seen}`);
        // The stream does not report earlier events, and other tabs may have missed them too.
        source.onopen = tell;
        source.onmessage = tell;
        // Reconnect manually, because the browser's automatic retry would skip the challenge.
        source.onerror = () => {
          const isRefused = source.readyState === EventSource.CLOSED;
          source.close();
          if (!failures) ask(SOON_MS); // Find out whether the session or the connection has ended.
          again = setTimeout(open, isRefused || failures > 1 ? AGAIN_MS : SOON_MS);
        };
      };
      stop = () => {
        isOver = true;
        clearTimeout(again);
        source?.close();
        resolve();
      };
      open();
    });
  }

  function follow() {
    if (document.hidden || isBlanked) {
      waiting?.abort();
      waiting = null;
      stop();
      return;
    }
    ask();
    if (waiting) return;
    waiting = new AbortController();
    // Web Locks are unavailable over plain HTTP, as from a phone. Then every visible tab listens.
    if (!navigator.locks) listen();
    else navigator.locks.request("passby-live", { signal: waiting.signal }, listen).catch(() => {});
  }

  others.onmessage = () => ask();
  document.addEventListener("visibilitychange", follow);
  document.addEventListener("passby:blanked", follow);
  document.addEventListener("passby:sent", () => ask());
  for (const change of ["offline", "online"]) addEventListener(change, () => ask());
  addEventListener("pageshow", ({ persisted }) => persisted && follow());
  follow();
})();
