// The list of the tables, and one table with its copies and records.

import { empty, facts, h, heading, matches, muted, progress, search, state, table, tag, work } from "./dom.js";
import { NONE, bytes, count, plural } from "./format.js";

const PAGE_RECORDS = 25;
const CELL_CHARS_MAX = 120;
const COPY_TONES = { ready: "good", loading: "busy", waiting: "warn", unknown: "bad" };

export const tableLink = (name) => h("a", { href: `#/tables/${encodeURIComponent(name)}` }, h("strong", {}, name));

export const isSystem = (row) => row.name.startsWith("tabularaft_");

export const tables = {
  needs: () => ({}),
  draw({ status, tables: all }, _, view) {
    const readiness = ({ name, wanted, copies }) => {
      const done = status.nodes.map((node) => node.copying?.[name]).find(Boolean);
      if (done) return progress(done);
      if (copies.work) return work(...copies.work);
      const ready = Object.values(copies.ready).reduce((a, b) => a + b, 0);
      return state(ready >= wanted ? "good" : "warn", `${ready} of ${wanted} ready`);
    };
    const columns = [
      ["Table", (row) => tableLink(row.name)],
      ["Kind", (row) => muted(row.kind)],
      ["Modes", (row) => Object.entries(row.copies.ready).map(([mode, number]) => tag("plain", `${number} × ${mode}`))],
      ["Copies", readiness],
      ["Records", (row) => count(row.copies.records), "right"],
      ["Size", (row) => bytes(row.copies.bytes), "right"],
    ];
    const found = all.filter((row) => matches(row.name, view.filter));
    const system = found.filter(isSystem);
    return [
      heading("h1", "Tables", `${plural(all.length, "table")}. The size is that of the keys and records of one copy.`, search("filter", "Filter by name", view)),
      table("Tables", columns, found.filter((row) => !isSystem(row)), "No tables."),
      system.length > 0 ? [heading("h2", "System tables", "The store keeps its own state in these."), table("System tables", columns, system)] : [],
    ];
  },
};

/** The first characters of a text, as a reader counts them. */
function beginning(text) {
  let left = CELL_CHARS_MAX;
  for (const { index } of new Intl.Segmenter().segment(text)) {
    if (left-- === 0) return text.slice(0, index);
  }
  return text;
}

/** A long value stays open as long as the same `id` is drawn in its place. */
function shown(value, id) {
  if (value === null) return muted("null");
  const text = typeof value === "string" ? value : JSON.stringify(value);
  const whole = h("code", { class: /^[\d.e+-]{1,24}$/.test(text) ? "value number" : "value" }, text);
  const start = beginning(text);
  if (start === text) return whole;
  return h("details", { id }, h("summary", {}, h("code", {}, start, "… "), muted(bytes(new TextEncoder().encode(text).length))), whole);
}

/** `view.page` is the page that the user has asked for, and `view.drawnPage` that of these records. Both count from 0. */
function browser(page, view) {
  const button = (id, text, isEnabled) => h("button", { id, "aria-disabled": !isEnabled }, text);
  const controls = h("div", { class: "controls" },
    search("from", "From key", view),
    button("previous", "Previous", view.drawnPage > 0),
    button("next", "Next", Boolean(page.next)));
  const fields = Object.keys(page.records?.[0]?.record ?? {});
  const columns = [
    ...fields.map((field) => [field, (row) => shown(row.record[field], JSON.stringify([row.key, field])), "wrap"]),
    ["Version", (row) => h("code", { class: "muted" }, row.version), "right"],
  ];
  return [
    heading("h2", "Records", `This node's copy in the order of its keys, page ${view.drawnPage + 1}.`, controls),
    page.problem ? empty(page.problem) : table("Records", columns, page.records, "No records."),
  ];
}

export const oneTable = {
  needs(view) {
    const path = `../api/v1/tables/${encodeURIComponent(view.name)}`;
    const given = Object.entries({ limit: PAGE_RECORDS, from: view.from, cursor: view.cursors[view.page - 1] }).filter(([, value]) => value);
    return { info: path, page: `${path}/records?${new URLSearchParams(given)}` };
  },
  draw({ status, short }, { info, page }, view) {
    if (info.problem) return [heading("h1", view.name), empty(info.problem)];
    const { def, copies } = info;
    const most = (field) => Math.max(0, ...copies.map((copy) => copy[field] ?? 0));
    const limit = (value, format) => (value ? `of at most ${format(value)}` : "no limit");
    const copying = (copy) => status.nodes.find((node) => node.name === copy.node)?.copying?.[view.name];
    const stateOf = (copy) => {
      if (copying(copy)) return progress(copying(copy));
      const own = copy.state === "converting" ? work(copy.state, copy.progress) : state(COPY_TONES[copy.state] ?? "plain", copy.state);
      return [own, Object.entries(copy.index_builds).map(([index, done]) => h("div", {}, work(`building index ${index}`, done)))];
    };
    const indexName = ({ name }) => (copies.some((copy) => Object.hasOwn(copy.index_builds, name)) ? `${name} (building)` : name);
    const columns = [
      ["Node", (row) => h("strong", { title: row.node }, short(row.node))],
      ["Mode", (row) => tag("plain", row.mode)],
      ["State", stateOf],
      ["Records", (row) => count(row.records), "right"],
      ["Size", (row) => bytes(row.bytes), "right"],
    ];
    const fields = def.layout?.fields ?? def.shape.fields;
    const fieldColumns = [
      ["Field", (row) => [h("strong", {}, row.name), " ", def.key.includes(row.name) && tag("busy", "key")]],
      ["Type", (row) => shown(row.type), "wrap"],
    ];
    return [
      heading("h1", view.name),
      facts([
        ["Kind", def.kind, `by default ${def.copy}`],
        ["Key", def.key.join(", "), `of ${plural(fields.length, "field")}`],
        ["Records", count(most("records")), limit(def.options?.records_max, count)],
        ["Size", bytes(most("bytes")), limit(def.options?.bytes_max, bytes)],
        ["Indexes", count(def.indexes?.length ?? 0), def.indexes?.map(indexName).join(", ") || NONE],
      ]),
      heading("h2", "Fields"),
      table("Fields", fieldColumns, fields, "No fields."),
      heading("h2", "Copies"),
      table("Copies", columns, copies, "No member holds this table."),
      browser(page, view),
    ];
  },
};
