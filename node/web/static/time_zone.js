// Offers the browser's time zone in Settings, and reports it for a guest who has none yet.
"use strict";

{
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const button = document.querySelector("#device-zone button");

  const adopt = async () => {
    // Never interrupt a link or a form. A notification leads to the same page.
    let isLeaving = false;
    addEventListener("beforeunload", () => { isLeaving = true; });
    const body = new URLSearchParams({ time_zone: zone });
    const response = await fetch("/node/time-zone/adopt", { method: "POST", body, keepalive: true });
    if (response.status !== 200) return;
    const { path } = await response.json();
    const next = location.pathname + location.search + location.hash;
    if (!isLeaving) location.replace(`${path}?${new URLSearchParams({ next })}`);
  };

  if (zone && !button) {
    adopt().catch(() => {}); // offline: the next page tries again
  } else if (zone && zone !== button.value) {
    button.value = zone;
    button.querySelector("[data-city]").textContent = zone.split("/").pop().replaceAll("_", " ");
    button.form.hidden = false;
  }
}
