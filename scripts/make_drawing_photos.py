"""Render the web app's product drawings as JPEGs, and its logo as PNG icons.

Link previews in chat apps and icons on phones cannot use SVG.

    python scripts/make_drawing_photos.py

Requires Chromium and Playwright, which `make browser` installs.
"""

from __future__ import annotations

from io import BytesIO
from pathlib import Path

from PIL import Image
from playwright.sync_api import sync_playwright

STATIC = Path(__file__).parents[1] / "node" / "web" / "static"
WIDTH, HEIGHT = 600, 450


def main() -> None:
    """Render every product drawing and both icon sizes into `node/web/static/drawn/`."""
    folder = STATIC / "drawn"
    folder.mkdir(exist_ok=True)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path="/usr/bin/chromium", args=["--no-sandbox"]
        )
        page = browser.new_page(viewport={"width": WIDTH, "height": HEIGHT})
        for drawing in sorted((STATIC / "art").glob("*.svg")):
            text = drawing.read_text(encoding="utf-8")
            if 'viewBox="0 0 400 300"' not in text:
                continue  # not a product drawing
            page.set_content(f"<style>*{{margin:0}}svg{{width:100vw;display:block}}</style>{text}")
            picture = Image.open(BytesIO(page.screenshot())).convert("RGB")
            picture.save(folder / f"{drawing.stem}.jpg", quality=75, optimize=True)
        logo = (STATIC / "art" / "mark.svg").read_text(encoding="utf-8")
        for size in (192, 512):
            page.set_viewport_size({"width": size, "height": size})
            # Leave a margin, because phones crop icons to a rounded square or a circle.
            style = "body{margin:0;background:#fbfaf7}svg{width:64vw;margin:18vw;display:block}"
            page.set_content(f"<style>{style}</style>{logo}")
            icon = Image.open(BytesIO(page.screenshot())).quantize(32)
            icon.save(folder / f"mark-{size}.png", optimize=True)
        browser.close()


if __name__ == "__main__":
    main()
