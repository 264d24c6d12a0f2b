/**
 * The options whose loss changes the outcome: without them a call would overwrite, delete, keep a value for ever, or
 * reach the keys of others. A function that does not obey such an option throws, where any other only warns.
 *
 * The names are those of the client's other methods, and of the clients of other stores.
 */

/** `store`: it writes a value or an expiry. `purge`: it deletes many keys. `handle`: it makes a client or a handle. */
export type Effect = "store" | "delete" | "purge" | "select" | "handle";

type Rule = readonly [names: RegExp, effects: readonly Effect[], advice: string];

const EXPIRY = /^(?:[ep]x(?:at)?$|(?:default|keep)?ttl|expir|maxage$)/;
const WRITES: readonly Effect[] = ["store", "delete", "purge"];

/** Names are compared in lower case, without `_` and `-`. Beside one key, a range is the caller's own. */
const RULES: readonly Rule[] = [
  [EXPIRY, ["store", "handle"], 'give "ttl" to each write or to ensure(), in seconds or as "5m"'],
  [/^(?:nx|(?:allow)?overwrite)$/, WRITES, 'put() takes ifNoneMatch: "*"'],
  [/^(?:xx$|cas$|etag$|condition|if|onlyif)/, WRITES, "put() and delete() take ifMatch"],
  [/^dot$/, ["delete"], "a delete takes all siblings"],
  [/^dryrun$/, [...WRITES, "handle"], "only deletePrefix() has a dry run"],
  [
    /^(?:(?:key)?prefix|namespace|base)$/,
    ["purge", "select", "handle"],
    'put it into each key, or into the "prefix" of a listing',
  ],
  [
    /^(?:match|pattern|filter|keys?|start(?:after)?|end|after|before|from|until|[gl]te?|olderthan)$/,
    ["purge", "select"],
    "select the keys by their prefix, or in your own code",
  ],
];

/** Returns the error's message for the option `name`, which is not `obeyed`, or "" if it is harmless or off. */
export function lostOptionMistake(
  name: string,
  options: object,
  obeyed: readonly string[],
  effect: Effect,
  where: string,
): string {
  const [word, value] = [name.toLowerCase().replace(/[_-]/g, ""), Reflect.get(options, name)];
  if (word.endsWith("overwrite") ? value !== false : !value) return "";
  const expires = obeyed.some((other) => EXPIRY.test(other) && Reflect.get(options, other));
  if (expires && EXPIRY.test(word)) return "";
  const rule = RULES.find(([names, effects]) => names.test(word) && effects.includes(effect));
  return rule ? `Cannot obey the option "${name}" of ${where}: ${rule[2]}; or leave it out` : "";
}
