// Chooses the screen, fetches its documents, and repeats that while the page is visible.

import { coordination, events, members, overview } from "./cluster.js";
import { h, patch, prose } from "./dom.js";
import { moment, sentence } from "./format.js";
import { shortener } from "./names.js";
import { pointerOf } from "./plots.js";
import { oneTable, tables } from "./tables.js";

const REFRESH_MS = 2000;
const TIMEOUT_MS = 10_000;
const TYPING_MS = 250;
const OVERVIEW = "overview.json";
const SCREENS = new Map(Object.entries({ "": overview, members, tables, coordination, events }));

const [main, banner, source] = ["screen", "banner", "source"].map((id) => document.getElementById(id));

/** The screen, what the user has typed or chosen on it, and the documents that it has last drawn. */
let current;
let timer;
/** Counts the refreshes, so that a late answer does not replace a newer one. */
let round = 0;

class Unauthorized extends Error {}

/** In records and fencing tokens, `-0.0` and an integer beyond 2^53 keep their digits, where the browser can do that. */
const exact = (_, value, context) =>
  (Object.is(value, -0) || (Number.isInteger(value) && !Number.isSafeInteger(value))) && context ? JSON.rawJSON(context.source) : value;

/** The document, or `{ problem }` if the node refuses it. */
async function load(path) {
  const token = sessionStorage.getItem("token");
  const headers = token ? { Authorization: `Bearer ${token}` } : {};
  const response = await fetch(path, { headers, signal: AbortSignal.timeout(TIMEOUT_MS) });
  const body = JSON.parse(await response.text(), /\/(records|locks)\?/.test(path) ? exact : undefined);
  // Every screen needs the overview, which a token for some tables or for the metrics may not read.
  const isRefused = [401, 429].includes(response.status) || (response.status === 403 && path === OVERVIEW);
  if (isRefused) throw new Unauthorized(token ? sentence(body.error.message) : "");
  return response.ok ? body : { problem: sentence(body.error.message) };
}

function announce(tone, text) {
  patch(banner, text ? [h("div", { class: `banner ${tone}` }, h("div", { class: "inner" }, prose(text)))] : []);
}

function draw() {
  const { screen, view, cluster, documents, problem } = current;
  main.classList.toggle("stale", Boolean(problem));
  if (problem) announce("bad", `${problem}${current.at ? ` What you see is from ${moment(current.at)}.` : ""}`);
  if (!cluster) return;
  const short = shortener(cluster.status);
  patch(main, screen.draw({ ...cluster, short }, documents, view).flat(Infinity));
  if (!problem) announce(cluster.level, screen !== overview && cluster.level !== "good" && short(cluster.sentence));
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
  const [own, { view }] = [++round, current];
  const { page } = view;
  // A reload finds the filter, the key and the page again.
  history.replaceState({ ...view, pointer: undefined }, "");
  const needs = Object.entries({ cluster: OVERVIEW, ...current.screen.needs(view) });
  const loaded = await Promise.all(needs.map(async ([name, path]) => [name, await load(path)])).catch((error) => error);
  if (own !== round) return;
  if (loaded instanceof Unauthorized) return askForToken(loaded.message);
  if (!document.hidden) timer = setTimeout(refresh, REFRESH_MS);
  const { cluster, ...documents } = loaded instanceof Error ? { cluster: { problem: "This node does not answer." } } : Object.fromEntries(loaded);
  current.problem = cluster.problem;
  if (!cluster.problem) {
    Object.assign(current, { cluster, documents, at: Date.now() });
    view.drawnPage = page;
    view.cursors = [...view.cursors.slice(0, page), documents.page?.next].filter(Boolean);
  }
  draw();
}

/** Takes the token of an address such as that of `demo --keep`. A browser sends nothing of what follows the `#`. */
function takeToken() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token) return;
  sessionStorage.setItem("token", token);
  history.replaceState(null, "", "#/");
}

function navigate(event) {
  takeToken();
  const [first = "", name] = location.hash.split("/").slice(1);
  const section = SCREENS.has(first) ? first : "";
  const links = [...document.querySelectorAll("nav a")];
  const link = links.find((each) => each.hash === `#/${section}`);
  links.forEach((each) => (each.ariaCurrent = each === link ? "page" : null));
  const screen = section === "tables" && name ? oneTable : SCREENS.get(section);
  current = { screen, title: link.textContent, view: { page: 0, cursors: [], ...history.state, name }, takesFocus: Boolean(event) };
  main.replaceChildren();
  refresh();
}

main.addEventListener("input", ({ target }) => {
  if (!current.cluster) return;
  Object.assign(current.view, { [target.id]: target.value, page: 0, cursors: [] });
  draw();
  // An answer that is on its way is for the former text.
  round++;
  clearTimeout(timer);
  timer = setTimeout(refresh, TYPING_MS);
});

main.addEventListener("click", ({ target }) => {
  if (target.ariaDisabled !== "false") return;
  // `cursors[n]` leads from page n to the next page. The count starts at the wanted page, which may not be drawn yet.
  const page = current.view.page + (target.id === "next" ? 1 : -1);
  if (page < 0 || page > current.view.cursors.length) return;
  current.view.page = page;
  refresh();
});

function point(event) {
  const pointer = pointerOf(event);
  if (!current.cluster || pointer === current.view.pointer) return;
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
