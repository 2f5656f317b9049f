// Elements. Each text becomes a text node, so nothing that a node or a record says is read as HTML.

import { count } from "./format.js";

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined) element.setAttribute(name, value);
  }
  element.append(...children.flat(Infinity).filter((child) => child || child === 0));
  return element;
}

export const h = (tag, attributes = {}, ...children) => build(document.createElement(tag), attributes, children);

export const svg = (tag, attributes = {}, ...children) =>
  build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/** Changes the children in place, so that focus, selection, scrolling and opened details outlast a refresh. */
export function patch(parent, wanted) {
  const present = [...parent.childNodes];
  present.slice(wanted.length).forEach((node) => node.remove());
  wanted.forEach((next, at) => {
    const node = present[at];
    if (!node) return parent.append(next);
    if (node.isEqualNode(next)) return;
    if (node.nodeName !== next.nodeName || node.nodeType === Node.TEXT_NODE || node.id !== next.id) return node.replaceWith(next);
    node.getAttributeNames().filter((name) => name !== "open" && !next.hasAttribute(name)).forEach((name) => node.removeAttribute(name));
    for (const { name, value } of next.attributes) node.setAttribute(name, value);
    patch(node, [...next.childNodes]);
  });
}

export const heading = (level, title, detail, controls) =>
  h("div", { class: "heading" }, h("div", {}, h(level, { tabindex: -1 }, title), detail && h("p", {}, detail)), controls);

export const state = (tone, text) => h("span", { class: `state ${tone}` }, text);

export const tag = (tone, text) => h("span", { class: `tag ${tone}` }, text);

export const muted = (text) => h("span", { class: "muted" }, text);

/** A message of a node, which has commands between backticks. */
export const prose = (text) => (text ?? "").split("`").map((part, at) => (at % 2 ? h("code", {}, part) : part));

export const empty = (text) => h("p", { class: "card empty" }, prose(text));

/** What is typed here is `view[name]`. */
export const search = (name, label, view) =>
  h("input", { id: name, type: "search", placeholder: label, "aria-label": label, value: view[name] ?? "", autocomplete: "off" });

export const matches = (text, typed) => text.toLowerCase().includes((typed ?? "").trim().toLowerCase());

export const progress = ({ records, records_total: total }) => [
  h("progress", { max: Math.max(total, records, 1), value: records, "aria-label": "Records done" }),
  muted(`${count(records)} of ${count(total)}`),
];

/** What a copy or an index is doing, with a bar if the node has figures. */
export const work = (text, done) => [state("busy", text), " ", done?.records_total > 0 && progress(done)];

/** Each column is its title, the function that makes a cell, and an optional class. */
export function table(label, columns, rows, none) {
  if (rows.length === 0) return empty(none);
  const line = (row) => h("tr", {}, columns.map(([, cell, style]) => h("td", { class: style }, cell(row))));
  const head = h("tr", {}, columns.map(([title, , style]) => h("th", { scope: "col", class: style }, title)));
  const grid = h("table", {}, h("thead", {}, head), h("tbody", {}, rows.map(line)));
  return h("div", { class: "card scroll", role: "region", "aria-label": label, tabindex: 0 }, grid);
}

/** Each fact is its name, its value, a detail, and an optional link. */
export const facts = (all) =>
  h("div", { class: "card facts" }, all.map(([name, value, detail, href]) =>
    h(href ? "a" : "div", { href }, h("span", {}, name), h("strong", {}, value), h("span", {}, detail))));
