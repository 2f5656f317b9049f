// Numbers and times as people read them.

export const NONE = "–";

const whole = new Intl.NumberFormat("en");
const rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

const known = (format) => (value) => (value === null || value === undefined ? NONE : format(value));

export const count = known((value) => whole.format(value));

export const rate = known((value) => compact.format(value));

export const bytes = known((value) => {
  const step = Math.min(6, Math.floor(Math.log10(Math.max(value, 1)) / 3));
  return `${rounded.format(value / 1000 ** step)} ${["B", "kB", "MB", "GB", "TB", "PB", "EB"][step]}`;
});

export const seconds = known((value) => {
  if (value === 0) return "0";
  if (value < 1) return value < 1e-3 ? `${rounded.format(value * 1e6)} µs` : `${rounded.format(value * 1e3)} ms`;
  return `${rounded.format(value)} s`;
});

export const span = known((ms) => {
  const passed = Math.max(0, ms) / 1000;
  const [unit, size] = [["d", 86400], ["h", 3600], ["min", 60]].find(([, size]) => passed >= 2 * size) ?? ["s", 1];
  return `${Math.floor(passed / size)} ${unit}`;
});

export const age = (unixMs) => span(Date.now() - unixMs);

/** The local time, with the date unless it is today. */
export function moment(unixMs) {
  const at = new Date(unixMs);
  const time = at.toLocaleTimeString("en-GB");
  return at.toDateString() === new Date().toDateString() ? time : `${at.toLocaleDateString("sv")} ${time}`;
}

export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;

/** The name of a member keeps its spelling. */
export const sentence = (text) => `${/^\S*@/.test(text) ? text[0] : text[0].toUpperCase()}${text.slice(1)}.`;

/** The word as a shell reads it back. */
export const shellWord = (word) => (/^[\w.,:/@=-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);
