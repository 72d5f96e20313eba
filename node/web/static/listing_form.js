// Keeps the listing form's preview and its quick-filled fields up to date while the user types.
//
// Any input discards the response that is under way. A response that is applied therefore describes
// the form as it is now, and cannot undo what the user typed.
"use strict";

{
  const PAUSE_MS = 300;
  const ANSWER_MS = 10_000;
  const form = document.getElementById("listing-form");
  const { edited, quantity, unit } = form.elements;
  const what = document.getElementById("what");
  const publish = document.getElementById("publish");
  let turn = 0;
  let timer = 0;

  // A single item needs no "per item / for all" switch.
  const showSwitch = () => {
    const isSingle = quantity.value === "1" && ["H87", "IE"].includes(unit.value);
    document.getElementById("per").hidden = isSingle && form.elements.per.value !== "other";
  };

  const apply = (page) => {
    for (const fresh of page.getElementById(form.id).elements) {
      if (!fresh.name || fresh.name === "once" || fresh.closest(".photos, [data-live=html], noscript")) continue;
      if (fresh.type === "radio") {
        if (fresh.checked) form.elements[fresh.name].value = fresh.value;
        continue;
      }
      const field = form.querySelector(`[name=${fresh.name}]`);
      if (fresh.options && field.textContent !== fresh.textContent) field.innerHTML = fresh.innerHTML;
      if (field.value.trim() !== fresh.value) field.value = fresh.value;
      field.removeAttribute("aria-invalid");
      field.removeAttribute("aria-describedby");
    }
    for (const region of document.querySelectorAll("[data-live]")) {
      const fresh = page.getElementById(region.id);
      if (region.dataset.live === "hidden") region.hidden = fresh.hidden;
      else if (region.dataset.live === "open") region.open ||= fresh.open;
      else if (region.innerHTML !== fresh.innerHTML) region.innerHTML = fresh.innerHTML;
    }
    showSwitch();
    form.dispatchEvent(new Event("previewed", { bubbles: true }));
  };

  const refresh = async (mine) => {
    const fields = new FormData(form);
    fields.delete("photo");
    fields.set("pictures", fields.getAll("pictures").join(" "));
    try {
      const signal = AbortSignal.timeout(ANSWER_MS);
      const answer = await fetch(`${form.action}?${new URLSearchParams(fields)}`, { signal });
      const page = new DOMParser().parseFromString(await answer.text(), "text/html");
      if (mine === turn && page.getElementById(form.id)) apply(page);
    } catch {
      // The form works without a preview. The node shows any quick-filled values before it publishes.
    }
    if (mine === turn) publish.disabled = false;
  };

  const changed = (field) => {
    if (field.name && !edited.value.split(" ").includes(field.name)) edited.value += ` ${field.name}`;
    // Quick fill is about to change other fields, which the user must see before publishing.
    if (field === what || field === form) publish.disabled = true;
    showSwitch();
    const mine = ++turn;
    clearTimeout(timer);
    timer = setTimeout(() => refresh(mine), PAUSE_MS);
  };

  form.addEventListener("input", ({ target }) => changed(target));
  what?.addEventListener("keydown", (event) => {
    if (event.key === "Enter") event.preventDefault();
  });
  // Answer "Which do you mean?" in place, which keeps the chosen photos.
  document.getElementById("what-status")?.addEventListener("click", (event) => {
    const button = event.target.closest("button");
    if (!button) return;
    event.preventDefault();
    form.querySelector(`input[name=${button.name}]`).value = button.value;
    changed(what);
  });
  // The browser or guest.js may have restored earlier input.
  addEventListener("pageshow", () => {
    const isRestored = [...form.querySelectorAll("input.text, textarea")].some((one) => one.value !== one.defaultValue);
    if (isRestored && !form.querySelector("[aria-invalid]")) changed(form);
  });
  showSwitch();
  form.querySelector("[aria-invalid]")?.focus();
}
