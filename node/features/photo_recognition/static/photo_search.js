// Sends a photo as soon as it is chosen, and says that the answer is on its way.
"use strict";

{
  const send = ({ target }) => {
    if (!target.files.length) return;
    document.getElementById("looking").hidden = false;
    target.form.requestSubmit();
  };
  document.addEventListener("shrunk", send);
  // A browser that does not draw truly makes no photo small.
  document.addEventListener("change", (sent) => {
    if (sent.target.name === "photo" && !sent.target.closest(".shows")) send(sent);
  });
  addEventListener("pageshow", () => { document.getElementById("looking").hidden = true; });
}
