// The last ten minutes as plots.

import { h, svg } from "./dom.js";
import { bytes, count, moment, rate, seconds } from "./format.js";

const SPAN_MS = 600_000;
const [WIDTH, LEFT, TOP, BOTTOM] = [340, 52, 8, 88];
const INKS = ["first", "second"];

/** The title, whose figures these are, their format, and one or two fields of a sample with their names. */
const PLOTS = [
  ["Log entries", "cluster", rate, [["entries", "per second"]]],
  ["Members", "cluster", count, [["reachable", "reachable"], ["members", "in all"]]],
  ["Writes", "this node", rate, [["writes", "per second"], ["failed", "failed"]]],
  ["Write latency", "this node", seconds, [["write_p50", "median"], ["write_p99", "p99"]]],
  ["Log fsync", "this node", seconds, [["sync_p99", "p99"]]],
  ["Memory", "this node", bytes, [["resident_bytes", "resident"], ["record_bytes", "records"]]],
];

/** The next round number whose half is round too. */
function ceiling(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 2, 4, 6, 8, 10].find((factor) => power * factor >= value);
}

/** The runs of samples that have a value. */
function runs(samples, field) {
  const all = [[]];
  for (const sample of samples) {
    if (sample[field] === null) all.push([]);
    else all.at(-1).push(sample);
  }
  return all.filter((run) => run.length > 0);
}

/** How many milliseconds before the end of a plot the pointer is, if it is over one. */
export function pointerOf({ target, clientX }) {
  const box = target.closest(".plot svg")?.getBoundingClientRect();
  return box && (((box.right - clientX) / box.width) * WIDTH * SPAN_MS) / (WIDTH - LEFT);
}

function nearest(samples, agoMs) {
  const distance = (sample) => Math.abs(samples.at(-1).unix_ms - agoMs - sample.unix_ms);
  return [...samples].sort((a, b) => distance(a) - distance(b))[0];
}

function plot([title, scope, format, fields], samples, chosen) {
  const last = samples.at(-1);
  const values = samples.flatMap((sample) => fields.map(([field]) => sample[field] ?? 0));
  const top = ceiling(Math.max(format === seconds ? 1e-3 : 2, ...values));
  const x = (sample) => Math.max(LEFT, WIDTH - 2 - ((last.unix_ms - sample.unix_ms) / SPAN_MS) * (WIDTH - 2 - LEFT)).toFixed(1);
  const y = (value) => (BOTTOM - (value / top) * (BOTTOM - TOP)).toFixed(1);
  const curve = ([field], at) => runs(samples, field).map((run) => {
    const line = `M${run.map((sample) => `${x(sample)} ${y(sample[field])}`).join("L")}h0`;
    const area = at === 0 && svg("path", { class: "area", d: `${line}V${BOTTOM}H${x(run[0])}Z` });
    return svg("g", { class: INKS[at] }, area, svg("path", { class: "curve", d: line }));
  });
  const axis = [0, top / 2, top].map((value) => [
    svg("path", { class: "grid", d: `M${LEFT} ${y(value)}H${WIDTH}` }),
    svg("text", { x: LEFT - 8, y: y(value), dy: 3.5, "text-anchor": "end" }, value === 0 ? "0" : format(value)),
  ]);
  const times = [["−10 min", LEFT, "start"], ["−5", (LEFT + WIDTH) / 2, "middle"], ["now", WIDTH, "end"]];
  const label = `${title} over ten minutes, at most ${format(Math.max(0, ...values))}`;
  return h("figure", { class: "card plot" },
    h("figcaption", {}, h("span", {}, title), h("span", {}, scope, chosen && `, at ${moment(chosen.unix_ms)}`)),
    h("div", { class: "legend" }, fields.map(([field, name], at) => h("span", { class: INKS[at] }, h("strong", {}, format((chosen ?? last)?.[field])), name))),
    svg("svg", { viewBox: `0 0 ${WIDTH} ${BOTTOM + 20}`, role: "img", "aria-label": label },
      axis,
      times.map(([text, left, anchor]) => svg("text", { x: left, y: BOTTOM + 16, "text-anchor": anchor }, text)),
      fields.map(curve).reverse(),
      chosen && svg("path", { class: "pointer", d: `M${x(chosen)} ${TOP}V${BOTTOM}` })));
}

/** All plots show the values of the sample under the pointer, or else the newest. */
export function plots(samples, pointer) {
  const chosen = pointer === undefined ? undefined : nearest(samples, pointer);
  return h("div", { class: "plots" }, PLOTS.map((each) => plot(each, samples, chosen)));
}
