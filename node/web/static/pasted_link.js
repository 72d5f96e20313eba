// Opens a pasted sign-in link. An iPhone's Home Screen app has no address bar, and a tapped link
// opens in Safari, which has other cookies.
"use strict";

document.getElementById("pasted-link").addEventListener("submit", (event) => {
  event.preventDefault();
  const [, origin, path] = event.target.elements.link.value.match(/(https?:\/\/[^/\s]+)(\/(?:enter|begin)\/[\w-]+)/) ?? [];
  const isOurs = origin === location.origin;
  event.target.querySelector("[role=alert]").hidden = isOurs;
  if (isOurs) location.assign(path);
});
