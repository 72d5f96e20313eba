// Saves a trade's pickup details as a PNG image, for browsers that cannot open the app offline.
//
// The browser draws the image, not the node, because it has the fonts and the text shaping for every
// script that it can display. The content is the `[data-line]` elements of `pickup_details.html`.
"use strict";

(() => {
  const WIDTH = 1080;
  const MARGIN = 72;
  const QR_SIZE = 640;
  const HEIGHT_MAX = 8192; // Older phones cannot draw a larger canvas.
  const FONT = "Atkinson, system-ui, sans-serif";
  const STYLES = {
    title: { size: 60, weight: 700, colour: "#24272c", above: 0 },
    label: { size: 36, weight: 400, colour: "#5b6068", above: 36 },
    value: { size: 48, weight: 700, colour: "#24272c", above: 4 },
    warning: { size: 40, weight: 700, colour: "#b3261e", above: 36 },
  };
  const fontOf = ({ weight, size }) => `${weight} ${size}px ${FONT}`;

  // Split into words or letters. Thai, Chinese and Japanese have no spaces to break at.
  function split(text, granularity) {
    if (!Intl.Segmenter) return granularity === "word" ? text.split(/(?<= )/) : [...text];
    return [...new Intl.Segmenter(undefined, { granularity }).segment(text)].map(({ segment }) => segment);
  }

  function wrap(context, text) {
    const fits = (line) => context.measureText(line.trimEnd()).width <= WIDTH - 2 * MARGIN;
    const lines = [""];
    for (const piece of split(text, "word").flatMap((word) => fits(word) ? [word] : split(word, "grapheme"))) {
      if (fits(lines.at(-1) + piece)) lines[lines.length - 1] += piece;
      else lines.push(piece.trimStart());
    }
    return lines;
  }

  // Return "rtl" or "ltr", by the first letter of the text.
  function directionOf(text) {
    const probe = Object.assign(document.createElement("span"), { dir: "auto", hidden: true });
    probe.textContent = text.replace(/[\u2066-\u2069]/g, "");
    const { direction } = getComputedStyle(document.body.appendChild(probe));
    probe.remove();
    return direction;
  }

  function qrBlock(svg) {
    const modules = Number(svg.getAttribute("viewBox").split(" ")[2]);
    const scale = Math.floor(QR_SIZE / modules); // Whole pixels keep the modules sharp.
    const draw = (context, top) => {
      context.translate(Math.round((WIDTH - scale * modules) / 2), top);
      context.scale(scale, scale);
      context.stroke(new Path2D(svg.querySelector("path").getAttribute("d")));
    };
    return { height: scale * modules, draw };
  }

  async function textBlock(context, element) {
    const style = STYLES[element.dataset.line];
    const text = element.textContent.trim();
    await document.fonts.load(fontOf(style), text).catch(() => {});
    context.font = fontOf(style);
    const lines = text.split("\n").flatMap((paragraph) => wrap(context, paragraph.trim()));
    const lineHeight = Math.round(style.size * 1.4);
    const direction = element.dir === "auto" ? directionOf(text) : document.dir;
    const draw = (context, top) => {
      Object.assign(context, { font: fontOf(style), fillStyle: style.colour, direction, textBaseline: "middle" });
      const start = direction === "rtl" ? WIDTH - MARGIN : MARGIN;
      lines.forEach((line, row) => context.fillText(line, start, top + style.above + (row + 0.5) * lineHeight));
    };
    return { height: style.above + lines.length * lineHeight, draw };
  }

  async function imageOf(details) {
    const canvas = document.createElement("canvas");
    const context = canvas.getContext("2d");
    const blocks = [];
    for (const element of details.querySelectorAll("[data-line]")) {
      blocks.push(element.dataset.line === "qr" ? qrBlock(element) : await textBlock(context, element));
    }
    canvas.width = WIDTH;
    canvas.height = Math.min(HEIGHT_MAX, blocks.reduce((sum, { height }) => sum + height, 2 * MARGIN));
    context.fillStyle = "#fff";
    context.fillRect(0, 0, canvas.width, canvas.height);
    let top = MARGIN;
    for (const { height, draw } of blocks) {
      context.save();
      draw(context, top);
      context.restore();
      top += height;
    }
    return new Promise((resolve) => canvas.toBlob(resolve, "image/png"));
  }

  // Return the pickup details from this page, else from the node, else from the offline copy.
  async function detailsFor(link) {
    const shown = document.querySelector("[data-pickup]");
    if (shown) return shown;
    const html = await fetch(link.href, { signal: AbortSignal.timeout(10_000) }).then(
      (response) => response.text(),
      async () => savedTrades.pageOf(await savedTrades.read() ?? { trades: {} }, link.pathname),
    );
    return new DOMParser().parseFromString(html ?? "", "text/html").querySelector("[data-pickup]");
  }

  document.addEventListener("click", async (event) => {
    const link = event.target.closest("[data-saves-pickup]");
    if (!link) return;
    event.preventDefault();
    const details = await detailsFor(link);
    link.parentElement.querySelector("[data-failed]").hidden = details !== null;
    if (!details) return;
    const href = URL.createObjectURL(await imageOf(details));
    Object.assign(document.createElement("a"), { href, download: details.dataset.pickup }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  });
})();
