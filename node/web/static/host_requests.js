// Requests from a guest's browser to the host's JSON routes.

// An error whose message comes from the host and is meant for the user.
export class Refusal extends Error {
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// Return the JSON of a successful response, or throw.
export async function resultOf(response) {
  const result = await response.json();
  if (response.ok) return result;
  throw new Refusal([result.error.message, result.error.hint].join(" ").trim(), response.status);
}

export async function postJson(path, body = {}) {
  const headers = { "Content-Type": "application/json" };
  return resultOf(await fetch(path, { method: "POST", headers, body: JSON.stringify(body) }));
}

export async function postForm(path, fields = {}) {
  return resultOf(await fetch(path, { method: "POST", body: new URLSearchParams(fields) }));
}

// Return `target` as a URL of this site, or `fallback` if it is missing or leads elsewhere.
export function localUrl(target, fallback) {
  try {
    const url = new URL(target || fallback, location.origin);
    return url.href.startsWith(`${location.origin}/`) ? url.href : fallback;
  } catch {
    return fallback;
  }
}
