// Members by the part of their names that tells them apart.

/** Each name without its host, or else without its domain, as long as no two are then equal. */
function shortNames(names) {
  const cuts = [(name) => name.split("@")[0], (name) => name.replace(/(@[a-z][^.]*)\..*/i, "$1")];
  const cut = cuts.find((each) => new Set(names.map(each)).size === names.length);
  return new Map(names.map((name) => [name, cut?.(name) ?? name]));
}

/** A function that shortens the names of the members in a text. A command between backticks keeps them whole. */
export function shortener(status) {
  const short = shortNames(status.nodes.map((node) => node.name));
  return (text) => text?.replace(/`[^`]*`|[\w.-]+@[\w.-]*\w/g, (found) => short.get(found) ?? found);
}
