// Scans barcodes with the camera in browsers that support it. Other browsers upload a photo
// instead.
"use strict";

// A phone may report the same product's code as any of these formats.
const FORMATS = ["ean_13", "ean_8", "upc_a", "upc_e", "code_128", "data_matrix", "qr_code"];
const LOOK_EVERY_MS = 200;

async function readable() {
  // The camera is available only over HTTPS or on localhost.
  if (!("BarcodeDetector" in window) || !navigator.mediaDevices) return [];
  const known = await BarcodeDetector.getSupportedFormats();
  return FORMATS.filter((one) => known.includes(one));
}

async function watch(button) {
  const part = button.closest(".scan");
  const video = part.querySelector("video");
  const field = part.querySelector("[name=code]");
  const detector = new BarcodeDetector({ formats: await readable() });
  const stream = await navigator.mediaDevices.getUserMedia({ video: { facingMode: "environment" } });
  const end = () => {
    for (const track of stream.getTracks()) track.stop();
    video.hidden = true;
    button.hidden = false;
  };
  video.srcObject = stream;
  video.hidden = false;
  button.hidden = true;
  await video.play();
  while (video.isConnected && !document.hidden) {
    const [found] = await detector.detect(video).catch(() => []);
    if (found) {
      field.value = found.rawValue;
      field.dispatchEvent(new Event("input", { bubbles: true }));
      break;
    }
    await new Promise((done) => setTimeout(done, LOOK_EVERY_MS));
  }
  end();
  field.focus();
}

async function offer() {
  const isReadable = (await readable()).length > 0;
  for (const button of document.querySelectorAll("[data-scan]")) button.hidden = !isReadable;
}

document.addEventListener("click", (event) => {
  const button = event.target.closest("[data-scan]");
  // If camera access is denied, hide the button. The user can still type the code.
  if (button) watch(button).catch(() => { button.hidden = true; });
});
// Submit a photo of a barcode as soon as it is chosen.
document.addEventListener("change", (event) => {
  const { name, form, files } = event.target;
  if (name === "code-photo" && files.length) form.requestSubmit(form.elements.read);
});
document.addEventListener("htmx:after:swap", offer);
offer();
