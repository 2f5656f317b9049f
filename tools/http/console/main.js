// Chooses the screen, fetches its documents, and repeats that while the page is visible.

import { coordination, events, members, overview } from "./cluster.js";
import { h, patch } from "./dom.js";
import { moment, sentence } from "./format.js";
import { shortener } from "./names.js";
import { pointerOf } from "./plots.js";
import { oneTable, tables } from "./tables.js";

const REFRESH_MS = 2000;
const TIMEOUT_MS = 10_000;
const TYPING_MS = 250;
const SCREENS = new Map(Object.entries({ "": overview, members, tables, coordination, events }));

const [main, banner, source] = ["screen", "banner", "source"].map((id) => document.getElementById(id));

/** The screen, what the user has typed or chosen on it, and the documents that it has last drawn. */
let current;
let timer;
/** Counts the refreshes, so that a late answer does not replace a newer one. */
let round = 0;

class Unauthorized extends Error {}

/** In records and fencing tokens an integer beyond 2^53 keeps its digits, where the browser can do that. */
const exact = (_, value, context) =>
  Number.isInteger(value) && !Number.isSafeInteger(value) && context ? JSON.rawJSON(context.source) : value;

/** The document, or `{ problem }` if the node refuses it. */
async function load(path) {
  const token = sessionStorage.getItem("token");
  const headers = token ? { Authorization: `Bearer ${token}` } : {};
  const response = await fetch(path, { headers, signal: AbortSignal.timeout(TIMEOUT_MS) });
  const body = JSON.parse(await response.text(), /\/(records|locks)\?/.test(path) ? exact : undefined);
  if (response.status === 401 || response.status === 429) throw new Unauthorized(token ? sentence(body.error.message) : "");
  return response.ok ? body : { problem: sentence(body.error.message) };
}

function announce(tone, text) {
  patch(banner, text ? [h("div", { class: `banner ${tone}` }, h("div", { class: "inner" }, text))] : []);
}

function draw() {
  const { screen, view, cluster, documents } = current;
  const short = shortener(cluster.status);
  patch(main, screen.draw({ ...cluster, short }, documents, view).flat(Infinity));
  main.classList.remove("stale");
  announce(cluster.level, screen !== overview && cluster.level !== "good" && short(cluster.sentence));
  source.textContent = `${short(cluster.status.node)} · ${cluster.status.version}`;
  document.title = `${current.title} · ${cluster.status.cluster}`;
  if (current.takesFocus) main.querySelector("h1").focus({ preventScroll: true });
  current.takesFocus = false;
}

function askForToken(problem) {
  sessionStorage.removeItem("token");
  current.cluster = undefined;
  announce("bad", problem);
  main.classList.remove("stale");
  patch(main, [h("form", { class: "card sign-in" },
    h("h1", {}, "This node needs a token"),
    h("p", { class: "muted" }, "It is kept until this tab is closed. To make one:"),
    h("p", {}, h("code", {}, "store-admin token create NAME --role read")),
    h("div", { class: "controls" },
      h("input", { id: "token", type: "password", "aria-label": "Token", placeholder: "Token", required: "", pattern: "\\s*[!-~]+\\s*" }),
      h("button", {}, "Open")))]);
  document.getElementById("token").focus();
}

async function refresh() {
  clearTimeout(timer);
  const own = ++round;
  const needs = Object.entries({ cluster: "overview.json", ...current.screen.needs(current.view) });
  const loaded = await Promise.all(needs.map(async ([name, path]) => [name, await load(path)])).catch((error) => error);
  if (own !== round) return;
  if (loaded instanceof Unauthorized) return askForToken(loaded.message);
  if (!document.hidden) timer = setTimeout(refresh, REFRESH_MS);
  const { cluster, ...documents } = loaded instanceof Error ? { cluster: { problem: "This node does not answer." } } : Object.fromEntries(loaded);
  if (cluster.problem) {
    main.classList.add("stale");
    return announce("bad", `${cluster.problem}${current.at ? ` What you see is from ${moment(current.at)}.` : ""}`);
  }
  Object.assign(current, { cluster, documents, at: Date.now() });
  draw();
}

function navigate(event) {
  const [first = "", name] = location.hash.split("/").slice(1);
  const section = SCREENS.has(first) ? first : "";
  const links = [...document.querySelectorAll("nav a")];
  const link = links.find((each) => each.hash === `#/${section}`);
  links.forEach((each) => (each.ariaCurrent = each === link ? "page" : null));
  const screen = section === "tables" && name ? oneTable : SCREENS.get(section);
  current = { screen, title: link.textContent, view: { name }, takesFocus: Boolean(event) };
  main.replaceChildren();
  refresh();
}

main.addEventListener("input", ({ target }) => {
  if (!current.cluster) return;
  Object.assign(current.view, { [target.id]: target.value, cursors: [] });
  draw();
  clearTimeout(timer);
  timer = setTimeout(refresh, TYPING_MS);
});

main.addEventListener("click", ({ target }) => {
  if (target.ariaDisabled !== "false") return;
  const cursors = current.view.cursors ?? [];
  if (target.id === "next" && cursors.at(-1) === target.dataset.cursor) return;
  current.view.cursors = target.id === "next" ? [...cursors, target.dataset.cursor] : cursors.slice(0, -1);
  refresh();
});

function point(event) {
  const pointer = pointerOf(event);
  // Drawing would hide that the node does not answer.
  if (!current.cluster || pointer === current.view.pointer || main.classList.contains("stale")) return;
  current.view.pointer = pointer;
  draw();
}

main.addEventListener("pointermove", point);
main.addEventListener("pointerleave", point);

main.addEventListener("submit", (event) => {
  event.preventDefault();
  sessionStorage.setItem("token", document.getElementById("token").value.trim());
  refresh();
});

document.addEventListener("visibilitychange", () => !document.hidden && refresh());
addEventListener("hashchange", navigate);
navigate();
