// The listing page: the total on the request button, and the photo gallery.
"use strict";

{
  // The node computes the total, so that it is rounded exactly as the trade's will be.
  let turn = 0;
  const showTotal = async () => {
    const total = document.getElementById("total");
    if (!total) return;
    const mine = ++turn;
    const fields = new FormData(total.closest("form"));
    for (const name of ["once", "text", "price"]) fields.delete(name);
    let text = "";
    try {
      const answer = await fetch(`${total.closest("form").dataset.total}?${new URLSearchParams(fields)}`);
      if (answer.ok) text = await answer.text();
    } catch {
      // No total is better than an outdated one.
    }
    if (mine !== turn) return;
    total.textContent = text;
    total.hidden = false;
  };
  document.getElementById("ask")?.addEventListener("input", ({ target }) => {
    if (!["amount", "thousands", "come"].includes(target.name)) return;
    document.getElementById("total")?.replaceChildren();
    showTotal();
  });
  document.body.addEventListener("offers", showTotal);
  addEventListener("pageshow", () => {
    if (document.querySelector("#ask :is(#amount, [name=come])")) showTotal();
  });
}

{
  // The request form sends an offer if it has a price, so a hidden price must be empty.
  const fold = document.querySelector("#ask #make-offer");
  const price = fold?.querySelector("[name=price]");
  const follow = () => {
    price.required = fold.open;
    if (!fold.open) price.value = "";
  };
  fold?.addEventListener("toggle", follow);
  if (fold) follow();
}

{
  // Show the note about late returns only for a date beyond the listed loan period.
  const hint = document.getElementById("late-hint");
  const follow = () => {
    const { day, time, return_day: returnDay } = hint.closest("form").elements;
    // Compare the account's wall-clock times as if they were UTC. The browser's zone may differ.
    const { due, offsetMs, periodS } = hint.dataset;
    const pickupMs = day?.value ? Date.parse(`${day.value}T${time.value || "00:00"}Z`) : Date.now() + Number(offsetMs);
    const dueMs = due ? Date.parse(`${due}Z`) : pickupMs + periodS * 1000;
    hint.hidden = !(Date.parse(`${returnDay.value}T23:59Z`) > dueMs);
  };
  hint?.closest("form").addEventListener("input", follow);
  if (hint) addEventListener("pageshow", follow);
}

{
  const gallery = document.getElementById("gallery");
  if (gallery) {
    const slides = gallery.querySelector(".slides");
    const thumbnails = [...gallery.querySelectorAll(".thumbnails a")];
    const zoom = gallery.querySelector(".zoom");
    const direction = getComputedStyle(slides).direction === "rtl" ? -1 : 1;
    const current = () => Math.round(Math.abs(slides.scrollLeft) / slides.clientWidth);
    const show = (index) => slides.scrollTo({ left: direction * index * slides.clientWidth });
    const enlarge = (isOn) => {
      const index = current();
      gallery.classList.toggle("enlarged", isOn);
      zoom.ariaPressed = isOn;
      show(index);
    };

    slides.addEventListener("scroll", () => {
      thumbnails.forEach((link, index) => { link.ariaCurrent = index === current() ? "true" : null; });
    });
    thumbnails.forEach((link, index) => link.addEventListener("click", (event) => {
      event.preventDefault();
      show(index);
    }));
    zoom.hidden = false;
    for (const target of [zoom, slides]) {
      target.addEventListener("click", () => enlarge(!gallery.classList.contains("enlarged")));
    }
    document.addEventListener("keydown", ({ key }) => key === "Escape" && enlarge(false));
    document.addEventListener("focusin", ({ target }) => gallery.contains(target) || enlarge(false));
  }
}
