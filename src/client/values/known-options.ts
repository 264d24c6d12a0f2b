/** JavaScript accepts any option, so one of another store, such as `nx` or `ex`, would be dropped in silence. */

export const KNOWN_OPTIONS: Readonly<Record<"client" | "bucket" | "call", readonly string[]>> = {
  client: [
    ...["urls", "token", "ca", "fetch", "timeoutMs", "retries", "concurrency", "coalesce"],
    ...["consistency", "session", "routing", "platform"],
  ],
  bucket: ["codec", "resolve", "consistency", "maxStalenessMs"],
  // One object may serve several methods, so they share a row.
  call: [
    ...["signal", "timeoutMs", "consistency", "maxStalenessMs", "resolve", "writeBack", "context"],
    ...["ttl", "expiresAt", "touch", "ifMatch", "ifNoneMatch", "idempotencyKey", "metadata"],
    ...["contentType", "contentEncoding", "range", "dot", "onProgress", "onError", "wait"],
    ...["prefix", "start", "end", "isReverse", "limit", "cursor", "delimiter", "all", "dryRun"],
    ...["take", "since", "onReady", "onMarker", "resizeCaches"],
    // An entry may be passed as the options of its copy.
    ...["kind", "key", "value", "etag"],
  ],
};

const EXPIRY = /^(?:ttl|[ep]x(?:at)?|expiration(?:Ttl)?|expires?(?:In|At))$/i;
const ADVICE: readonly (readonly [names: RegExp, advice: string])[] = [
  [EXPIRY, '; give "ttl" to each write or to ensure(), in seconds or as "5m"'],
  [/^nx$/i, '; use ifNoneMatch: "*"'],
  [/^xx$/i, '; use ifMatch: "*"'],
];

/** @param owner the function that has got the options */
export function warnOfUnknownOptions(
  options: object,
  owner: keyof typeof KNOWN_OPTIONS | "batch",
  platform: { readonly warn?: (message: string) => void },
): void {
  if (typeof options !== "object") return;
  const isBatch = owner === "batch";
  const known = KNOWN_OPTIONS[isBatch ? "call" : owner];
  for (const name in options) {
    if (known.includes(name) && !(isBatch && EXPIRY.test(name))) continue;
    if (Reflect.get(options, name) === undefined) continue;
    const where = owner === "call" ? "" : owner === "client" ? " of the client" : ` of ${owner}()`;
    const advice = ADVICE.find(([names]) => names.test(name))?.[1] ?? "";
    platform.warn?.(`the option "${name}"${where} has no effect${advice}`);
  }
}
