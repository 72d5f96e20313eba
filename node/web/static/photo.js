// Resizes photos in the browser before upload, and shows previews. If resizing fails, or the form
// is submitted before it finishes, the original is uploaded and the node resizes it.
"use strict";

const LARGE = { side: 1280, bytes: 200 * 1024 };
const SMALL = { side: 320, bytes: 20 * 1024 };
const MOST = 4;

function drawn(source, side) {
  const scale = Math.min(1, side / Math.max(source.width, source.height));
  const canvas = document.createElement("canvas");
  canvas.width = Math.max(1, Math.round(source.width * scale));
  canvas.height = Math.max(1, Math.round(source.height * scale));
  const pen = canvas.getContext("2d");
  pen.imageSmoothingQuality = "high";
  pen.fillStyle = "#fff";
  pen.fillRect(0, 0, canvas.width, canvas.height);
  pen.drawImage(source, 0, 0, canvas.width, canvas.height);
  return canvas;
}

async function jpeg(source, { side, bytes }) {
  for (; ; side = side * 0.75) {
    const canvas = drawn(source, side);
    for (const quality of [0.82, 0.7, 0.55, 0.4]) {
      const made = await new Promise((done) => canvas.toBlob(done, "image/jpeg", quality));
      // The node strips the metadata that browsers write before the image data.
      if (made.size <= bytes) return made;
    }
  }
}

// Return the RGB bytes of a 2x2 version of the photo, used as a placeholder while the photo loads.
function sketch(source) {
  const canvas = document.createElement("canvas");
  canvas.width = canvas.height = 2;
  const pen = canvas.getContext("2d");
  pen.imageSmoothingQuality = "high";
  pen.drawImage(drawn(drawn(source, 64), 8), 0, 0, 2, 2);
  const pixels = pen.getImageData(0, 0, 2, 2).data;
  return Uint8Array.from(pixels.filter((_, at) => at % 4 < 3));
}

// Return whether the canvas reads back what was drawn. Some browsers add noise against
// fingerprinting.
function drawsTruly() {
  const canvas = document.createElement("canvas");
  canvas.width = canvas.height = 8;
  const pen = canvas.getContext("2d");
  pen.fillStyle = "#287850";
  pen.fillRect(0, 0, 8, 8);
  const seen = pen.getImageData(0, 0, 8, 8).data;
  return seen.every((value, at) => Math.abs(value - [40, 120, 80, 255][at % 4]) < 3);
}

async function shrunk(file, shown) {
  const source = await createImageBitmap(file, { imageOrientation: "from-image" });
  const small = await jpeg(source, SMALL);
  const large = await jpeg(source, LARGE);
  const length = new DataView(new ArrayBuffer(4));
  length.setUint32(0, small.size);
  const picture = drawn(source, SMALL.side);
  picture.className = "photo";
  shown.append(picture);
  const parts = ["passby photo 1\n", sketch(source), length, small, large];
  return new File(parts, "photo", { type: "application/octet-stream" });
}

// Put the first photo into the listing preview. The node cannot, because it has no upload yet.
function preview() {
  const photo = document.querySelector(".photos .chosen canvas");
  const shown = document.querySelector("#offer aside .photo");
  if (!photo || !shown || document.querySelector(".photos .chosen :checked")) return;
  const copy = drawn(photo, SMALL.side);
  copy.className = "photo";
  shown.replaceWith(copy);
}

async function choose(field) {
  const shown = field.closest(".photos").querySelector(".chosen");
  const room = MOST - shown.querySelectorAll("input:checked").length;
  const chosen = [...field.files].slice(0, room);
  for (const before of shown.querySelectorAll("canvas")) before.remove();
  const ready = new DataTransfer();
  for (const file of chosen) {
    ready.items.add(await shrunk(file, shown).catch(() => {
      field.parentElement.classList.remove("shows");
      return file;
    }));
  }
  field.files = ready.files;
  field.dispatchEvent(new Event("shrunk", { bubbles: true }));
  preview();
}

for (const field of document.querySelectorAll(".photos input[type=file]")) {
  if (!drawsTruly()) continue;
  field.addEventListener("change", () => choose(field));
  // This script previews the chosen photos, so hide the browser's own file input.
  field.parentElement.classList.add("shows");
}
document.addEventListener("previewed", preview);
