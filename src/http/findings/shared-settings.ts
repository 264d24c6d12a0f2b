/**
 * The settings that all nodes should have alike, in the form in which the nodes compare them. A setting is here if a
 * difference makes the outcome of a request or of a change depend on the node that handles it. Settings of the machine,
 * such as its memory, its addresses and the tuning of its storage, are not.
 */

/** These are compared as they are written. */
const LITERAL_SETTINGS = [
  "n",
  "joins",
  "key-bytes-max",
  "redis-key-bytes-max",
  "redis-multi-key",
  "redis-work-max",
  "value-bytes-max",
  "request-timeout-max",
  "gossip-interval",
  "drift-max",
  "gc-delay",
  "pass-over-after",
] as const;

export const SHARED_SETTINGS = [
  "redis-buckets",
  "cache-bytes",
  "fsync",
  "tls-cert",
  "allowed-origins",
  ...LITERAL_SETTINGS,
] as const;
export type SharedSetting = (typeof SHARED_SETTINGS)[number];

/**
 * @param all the node's settings as text, by name
 * @param hash keeps a long list short, and the names of buckets from tokens that may not see them
 */
export function sharedSettingsOf(
  all: Readonly<Record<string, string>>,
  hash: (text: string) => string,
): Record<string, string> {
  return {
    ...Object.fromEntries(LITERAL_SETTINGS.map((name) => [name, all[name] ?? ""])),
    ...(all["redis-port"] !== "0" && { "redis-buckets": hash(all["redis-buckets"] ?? "") }),
    // The size depends on the machine, and `always` promises no more than `group`.
    "cache-bytes": all["cache-bytes"] === "0" ? "0" : "above 0",
    fsync: all["fsync"] === "os" ? "os" : "group or always",
    "tls-cert": all["tls-cert"] ? "set" : "not set",
    "allowed-origins": hash((all["allowed-origins"] ?? "").split(",").sort().join()),
  };
}
