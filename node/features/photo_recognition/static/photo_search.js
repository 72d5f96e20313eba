// Submits a photo as soon as it is chosen, and shows a progress message.
"use strict";

{
  const send = ({ target }) => {
    if (!target.files.length) return;
    document.getElementById("looking").hidden = false;
    target.form.requestSubmit();
  };
  document.addEventListener("shrunk", send);
  // If the canvas is unreliable, photo.js does not resize and no "shrunk" event fires.
  document.addEventListener("change", (sent) => {
    if (sent.target.name === "photo" && !sent.target.closest(".shows")) send(sent);
  });
  addEventListener("pageshow", () => { document.getElementById("looking").hidden = true; });
}
