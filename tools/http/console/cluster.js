// The screens about the cluster. Each names the documents that it needs, and draws them with the overview.

import { empty, facts, h, heading, matches, muted, progress, prose, search, state, svg, table, tag } from "./dom.js";
import { NONE, age, bytes, count, moment, plural, seconds, sentence, shellWord, span } from "./format.js";
import { plots } from "./plots.js";
import { isSystem, tableLink } from "./tables.js";

const STATE_TONES = { running: "good", joining: "busy", leaving: "warn", stopped: "bad", unreachable: "bad" };
const EVENT_TONES = { audit: "warn", leader: "busy" };
const NOTES_MAX = 5;
const LISTED_MAX = 200;

const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);

const best = (nodes, field, sign) =>
  nodes.filter((node) => (node[field] ?? null) !== null).sort((a, b) => sign * (b[field] - a[field]))[0];

function notes(status, short) {
  const troubled = status.nodes.filter((node) => node.state !== "joining" && (node.state !== "running" || node.fsync_pending_ms));
  const lines = [
    ...status.warnings.map(sentence),
    ...troubled.map((node) => `${node.name} is ${node.state}${node.note ? `: ${node.note}` : ""}.`),
    ...status.nodes.filter((node) => node.oldest_view).map((node) => `${node.name} has held a view for ${seconds(node.oldest_view.held_ms / 1000)}.`),
  ];
  const more = lines.length > NOTES_MAX && h("li", {}, h("a", { href: "#/members" }, `${lines.length - NOTES_MAX} more`));
  return h("ul", { class: "notes warn" }, lines.slice(0, NOTES_MAX).map((line) => h("li", {}, prose(short(line)))), more);
}

/** The names of the members stay whole, as the commands have them. */
function nextStep(step) {
  const command = (words) => words?.length > 0 && h("code", { class: "command" }, ["store-admin", ...words.map(shellWord)].join(" "));
  const list = (actions) => actions.length > 0 && h("ol", { class: "card steps" }, actions.map((action) => h("li", {}, prose(sentence(action.text)), command(action.command))));
  const risk = step?.tables_at_risk.length > 0 && `This may lose records of these tables: ${step.tables_at_risk.join(", ")}.`;
  return h("section", { id: "next-step" }, step && [
    heading("h2", "Next step"),
    list(step.actions),
    step.last_resort_if && [heading("h2", `Only if ${step.last_resort_if}`, risk), list(step.last_resort)],
  ]);
}

function copies(status, short) {
  const rows = status.nodes.flatMap((node) => Object.entries(node.copying ?? {}).map(([name, done]) => ({ node, name, done })));
  const columns = [["Table", (row) => tableLink(row.name)], ["To", (row) => short(row.node.name)], ["Records", (row) => progress(row.done)]];
  return h("section", {}, rows.length > 0 && [h("div"), heading("h2", "Copies in progress"), table("Copies in progress", columns, rows)]);
}

export const overview = {
  needs: () => ({ history: "history.json" }),
  draw({ level, sentence: verdict, status, tables: all, short }, { history }, view) {
    const tables = all.filter((row) => !isSystem(row));
    const [slowest, fullest] = [best(status.nodes, "lag", 1), best(status.nodes, "disk_free_bytes", -1)];
    const voters = status.nodes.filter((node) => node.role === "voter").length;
    const detail = status.not_ready ? `This node is not ready: ${status.not_ready.why}.` : `Cluster ${status.cluster}, at log index ${count(status.committed)}`;
    return [
      h("div", { class: `verdict ${level}` }, h("div", {}, h("h1", { tabindex: -1 }, short(verdict)), h("p", {}, prose(short(detail))))),
      notes(status, short),
      nextStep(status.next_step),
      facts([
        ["Leader", short(status.leader) ?? "none", `term ${count(status.term)}`, "#/events"],
        ["Members", count(status.nodes.length), plural(voters, "voter"), "#/members"],
        ["Largest lag", count(slowest?.lag), slowest?.lag ? `entries, on ${short(slowest.name)}` : "entries", "#/members"],
        ["Tables", count(tables.length), `${plural(sum(tables, (it) => it.copies.records), "record")}, ${bytes(sum(tables, (it) => it.copies.bytes))}`, "#/tables"],
        ["Least free disk", bytes(fullest?.disk_free_bytes), fullest ? `on ${short(fullest.name)}` : "no data directories", "#/members"],
        ["Last backup", span(status.last_backup_age_ms), Number.isFinite(status.last_backup_age_ms) ? "ago" : "none is known"],
      ]),
      copies(status, short),
      heading("h2", "The last ten minutes"),
      history.problem ? empty(history.problem) : plots(history, view.pointer),
    ];
  },
};

/** A row for each observer, and a mark for each member that it probes. */
function matrix(nodes, observers, short) {
  const names = nodes.map((node) => node.name);
  const isSmall = names.length <= 30;
  const [size, gap] = isSmall ? [30, 3] : [9, 1];
  const left = isSmall ? Math.min(36, Math.max(...names.map((name) => short(name).length))) * 7 + 40 : 36;
  const place = new Map(names.map((name, at) => [name, at * size]));
  const isLabelled = (at) => isSmall || at % 10 === 0;
  const cell = (observer, subject, answers) => {
    const [x, y] = [left + place.get(subject), 22 + place.get(observer)];
    return svg("g", { class: answers ? "good" : "bad" },
      svg("title", {}, `${observer} ${answers ? "reaches" : "does not reach"} ${subject}`),
      svg("rect", { class: "cell", x, y, width: size - gap, height: size - gap, rx: size / (answers ? 6 : 2) }),
      isSmall && svg("text", { class: "mark", x: x + 13.5, y: y + 18, "text-anchor": "middle" }, answers ? "✓" : "✕"));
  };
  const links = Object.entries(observers).flatMap(([observer, subjects]) => Object.entries(subjects).map((link) => [observer, ...link]));
  const shown = links.filter(([observer, subject]) => place.has(observer) && place.has(subject));
  const label = `${plural(shown.filter(([, , answers]) => !answers).length, "probe")} without an answer`;
  const side = names.length * size;
  return h("div", { class: "card scroll matrix", role: "region", "aria-label": label, tabindex: 0 },
    svg("svg", { width: left + side + 20, height: 22 + side },
      svg("rect", { class: "ground", x: left, y: 22, width: side - gap, height: side - gap, rx: 5 }),
      names.map((name, at) => isLabelled(at) && [
        svg("text", { x: left + at * size + (size - gap) / 2, y: 13, "text-anchor": "middle" }, at + 1),
        svg("text", { x: left - 10, y: 26 + at * size + (size - gap) / 2, "text-anchor": "end" }, `${isSmall ? `${short(name).slice(0, 36)}\u2003` : ""}${at + 1}`),
      ]),
      shown.map((link) => cell(...link))));
}

function fsync(node) {
  if (node.fsync_pending_ms) return h("strong", { class: "toned bad" }, `> ${seconds(node.fsync_pending_ms / 1e3)}`);
  return seconds(node.last_fsync_us && node.last_fsync_us / 1e6);
}

export const members = {
  needs: () => ({}),
  draw({ status, members: infos, reachability, short }, _, view) {
    const known = new Map(infos.map((info) => [info.name, info]));
    const rows = status.nodes.map((node, at) => ({ ...known.get(node.name), ...node, number: at + 1 }));
    const marks = (row) => [
      row.name === status.leader ? tag("busy", "leader") : tag("plain", row.role),
      row.draining && tag("warn", "drained"),
      row.status && row.status !== "up" && tag("warn", row.status),
    ];
    const columns = [
      ["#", (row) => muted(row.number), "right"],
      ["Member", (row) => [h("strong", { class: "cut", title: row.name }, short(row.name)), h("small", { class: "cut", title: row.address }, row.address)]],
      ["State", (row) => [state(STATE_TONES[row.state] ?? "plain", row.state), h("small", {}, row.name === status.node && "this node")]],
      ["Role", (row) => [marks(row), h("small", { class: "cut" }, row.zone)]],
      ["Uptime", (row) => [span(row.uptime_ms), h("small", {}, row.version && `v${row.version}`)], "right"],
      ["Lag", (row) => [count(row.lag), h("small", {}, row.applied && `at ${count(row.applied)}`)], "right"],
      ["Memory", (row) => bytes(row.resident_bytes), "right"],
      ["Last fsync", fsync, "right"],
      ["Free disk", (row) => bytes(row.disk_free_bytes), "right"],
      ["Note", (row) => muted(prose(short(row.note))), "wrap"],
    ];
    return [
      heading("h1", "Members", "Lag is the number of committed log entries that a member has not applied.", search("filter", "Filter by name", view)),
      table("Members", columns, rows.filter((row) => matches(row.name, view.filter)), "No members."),
      heading("h2", "Who reaches whom", "Each row probes up to nine of the columns. An empty row has not reported to this node."),
      rows.length > 1 ? matrix(status.nodes, reachability.observers, short) : empty("There is no other member."),
    ];
  },
};

function listing(title, page, columns, none) {
  const detail = page.more_after && `The first ${count(page.items.length)}; a prefix narrows the list.`;
  return [heading("h2", title, detail), page.problem ? empty(page.problem) : table(title, columns, page.items, none)];
}

export const coordination = {
  needs(view) {
    const query = new URLSearchParams({ prefix: view.prefix ?? "", limit: LISTED_MAX });
    return Object.fromEntries(["services", "locks", "singletons"].map((name) => [name, `../api/v1/${name}?${query}`]));
  },
  draw({ short }, { services, locks, singletons }, view) {
    const name = (title) => [title, (row) => h("strong", {}, row.name), "wrap"];
    const some = (names) => (names.length > 3 ? `${names.slice(0, 3).join(", ")} and ${names.length - 3} more` : names.join(", ") || muted(NONE));
    return [
      heading("h1", "Coordination", "As far as this node has applied the log.", search("prefix", "Names that begin with", view)),
      listing("Services", services, [
        name("Service"),
        ["Node", (row) => short(row.node)],
        ["State", (row) => state(row.state === "available" ? "good" : "warn", row.state)],
        ["Kind", (row) => [tag("plain", row.unique ? "unique" : "group"), !row.callable && tag("plain", "offer")]],
        ["Registered for", (row) => age(row.since_unix_ms), "right"],
      ], "No services."),
      listing("Locks", locks, [
        name("Lock"),
        ["Holder", (row) => short(row.holder)],
        ["Lease", (row) => state(row.lease === "active" ? "good" : "warn", row.lease)],
        ["Waiters", (row) => some(row.waiters.map(short)), "wrap"],
        ["Fencing token", (row) => h("code", {}, JSON.stringify(row.token)), "right"],
        ["Held for", (row) => age(row.since_unix_ms), "right"],
      ], "No locks are held."),
      listing("Singletons", singletons, [
        name("Singleton"),
        ["Runs on", (row) => (row.running ? state("good", short(row.running.holder)) : state("bad", "no node"))],
        ["Eligible", (row) => some(row.eligible.map(short)), "wrap"],
        ["Placement", (row) => (row.pinned ? `pinned to ${short(row.pinned)}` : muted(row.on_leader ? "on the leader" : "any eligible node"))],
        ["Running for", (row) => (row.running ? age(row.running.since_unix_ms) : NONE), "right"],
      ], "No singletons."),
    ];
  },
};

export const events = {
  needs: () => ({ all: "../api/v1/events" }),
  draw({ status, short }, { all }, view) {
    const columns = [
      ["Time", (row) => muted(moment(row.unix_ms))],
      ["Kind", (row) => tag(EVENT_TONES[row.kind] ?? "plain", row.kind)],
      ["Event", (row) => [row.who ? h("code", {}, row.what) : short(row.what), row.error && h("small", { class: "toned bad" }, `Failed: ${row.error}`)], "wrap"],
      ["By", (row) => row.who && [row.who, h("small", {}, `from ${row.from}`)]],
      ["Node", (row) => muted(short(row.node ?? status.node))],
    ];
    const texts = (row) => [row.kind, row.what, short(row.what), row.error && `Failed: ${row.error}`, row.who, row.from, row.node ?? status.node];
    const isWanted = (row) => matches(texts(row).join(" "), view.filter);
    return [
      heading("h1", "Events", "What this node has seen, and the administrative changes on each member, since the start of each.", search("filter", "Filter", view)),
      all.problem ? empty(all.problem) : table("Events", columns, all.filter(isWanted).reverse(), "No events."),
    ];
  },
};
