// Requests to the console. The open page uses long polling: each response waits until the page's data has changed.

import { remembered, state } from "./state.js";

const session = remembered("session");
// Request timeouts. The console responds to a poll within 5 s, and to a hand-over within 20 s.
const SILENCE_MS = 15000;
const CALL_MS = 40000;
const RETRY_MS = 1000;
// The pause between polls, so that a busy store does not use up the browser's CPU.
const BREATH_MS = 50;

/** @param {number} ms */
const pause = (ms) => new Promise((wake) => setTimeout(wake, ms));

/** @param {string} path @param {Record<string, unknown> | null} body @param {AbortSignal} [signal] */
async function request(path, body, signal) {
  const response = await fetch(`api/${path}`, {
    method: body ? "POST" : "GET",
    headers: { "Content-Type": "application/json", "X-Conclave-Session": session.get() },
    body: body && JSON.stringify(body),
    signal,
  });
  const time = Number(response.headers.get("X-Conclave-Time"));
  if (time) state.clockOffsetMs = time - Date.now();
  return response;
}

/** An error's `cause` is the console's status, or 0 if a proxy has answered. @param {Response} response */
async function failure(response) {
  if (!response.headers.has("X-Conclave-Time")) return new Error(`status ${response.status}`, { cause: 0 });
  const text = response.status === 401 ? "you are not logged in any more" : await response.text();
  return new Error(text.trim(), { cause: response.status });
}

/** @param {string} path @param {Record<string, unknown> | null} [body] */
export async function call(path, body = null) {
  const response = await request(path, body, AbortSignal.timeout(CALL_MS));
  if (!response.ok) throw await failure(response);
  return response.json();
}

/** @param {unknown} error */
export function messageOf(error) {
  return error instanceof Error && error.cause ? error.message : "the console does not answer";
}

/** @param {string} user @param {string} password */
export async function logIn(user, password) {
  session.set((await call("login", { user, password })).token);
  follow();
}

export async function logOut() {
  await call("logout", {}).catch(() => {}); // ignore errors, because we discard the token anyway
  session.set("");
  state.pausedAt = 0;
  follow();
}

let following = new AbortController();

/** Waits for data newer than `tag`, redraws, and returns the new tag. @param {string} tag @param {AbortSignal} signal */
async function poll(tag, signal) {
  const route = state.route;
  const query = new URLSearchParams({ ...route, after: tag });
  const response = await request(`page?${query}`, null, AbortSignal.any([signal, AbortSignal.timeout(SILENCE_MS)]));
  if (response.status === 204) return tag;
  const needsLogin = response.status === 401 && response.headers.has("X-Conclave-Time");
  if (!response.ok && !needsLogin) throw await failure(response);
  const answer = await response.json();
  signal.throwIfAborted();
  state.offline = "";
  state.login = needsLogin ? answer : null;
  state.frame = needsLogin ? null : answer.frame;
  state.shown = needsLogin ? null : { route, page: answer.page };
  state.redraw();
  return needsLogin ? "login" : (response.headers.get("X-Conclave-Tag") ?? "");
}

export function stopFollowing() {
  following.abort();
}

/** Fetches the page of the route, and keeps it up to date. */
export async function follow() {
  stopFollowing();
  following = new AbortController();
  const signal = following.signal;
  for (let tag = ""; !signal.aborted; ) {
    try {
      tag = await poll(tag, signal);
      // Browsers allow only six connections per host, so hidden tabs stop polling.
      if (state.pausedAt || document.hidden) return;
      await pause(BREATH_MS);
    } catch (error) {
      if (signal.aborted) return;
      tag = "";
      state.offline = messageOf(error);
      state.redraw();
      await pause(RETRY_MS);
    }
  }
}
