// Scans the other party's pickup code or return code, and submits it.
//
// The camera needs HTTPS or localhost, and a browser with BarcodeDetector. Everywhere else the form
// uploads a photo, which the node decodes. The code is only ever sent in the body of a POST request.
"use strict";

(() => {
  const PREFIX = "PASSBY CODE "; // see `handover_code.py`
  const SCAN_EVERY_MS = 200;
  const dialog = document.getElementById("scanner");
  const video = dialog.querySelector("video");
  const failure = dialog.querySelector("[data-no-camera]");
  const offerCamera = (isOffered) => document.documentElement.classList.toggle("can-scan", isOffered);

  async function canScan() {
    if (!("BarcodeDetector" in window) || !navigator.mediaDevices) return false;
    return (await BarcodeDetector.getSupportedFormats()).includes("qr_code");
  }

  // Resolves to the text of the first passby code in view, or to null if the dialog is closed first.
  async function scan() {
    const detector = new BarcodeDetector({ formats: ["qr_code"] });
    const stream = await navigator.mediaDevices.getUserMedia({ video: { facingMode: "environment" } });
    try {
      video.srcObject = stream;
      await video.play();
      while (dialog.open && video.srcObject === stream && !document.hidden) {
        const codes = await detector.detect(video).catch(() => []);
        const code = codes.find(({ rawValue }) => rawValue.startsWith(PREFIX));
        if (code && dialog.open) return code.rawValue;
        await new Promise((resolve) => setTimeout(resolve, SCAN_EVERY_MS));
      }
      return null;
    } finally {
      for (const track of stream.getTracks()) track.stop();
    }
  }

  function submit(form) {
    form.setAttribute("aria-busy", "true");
    form.requestSubmit();
  }

  async function openScanner() {
    dialog.showModal();
    let code;
    try {
      code = await scan();
    } catch {
      // Access was denied, or there is no camera. Offer the photo button instead.
      video.hidden = true;
      failure.hidden = false;
      offerCamera(false);
      return;
    }
    if (document.hidden || code) dialog.close();
    // Look the form up now, because a live update may have replaced it during the scan.
    const form = document.querySelector("[data-handover]");
    if (!code || !form) return;
    form.elements.code.value = code;
    submit(form);
  }

  document.addEventListener("click", ({ target }) => {
    if (target.closest("[data-scan-code]")) openScanner();
    if (target.closest("#scanner [data-close]")) dialog.close();
  });
  document.addEventListener("change", ({ target }) => {
    if (target.matches("[data-handover] [type=file]") && target.files.length) submit(target.form);
  });
  canScan().then(offerCamera, () => {});
})();
