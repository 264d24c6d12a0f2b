/**
 * The options that a request may carry as headers, and the near spellings under which callers send them. An option has
 * the name of its query parameter.
 *
 * Headers that describe the body or the connection are not options. Neither are `Prefer`, `X-Attempt` and `X-Node`,
 * which no write depends on.
 */

/** The header of each option. No route takes the last two. */
export const OPTION_HEADERS = {
  consistency: "x-consistency",
  session: "x-session",
  timeout: "x-timeout",
  "max-staleness": "x-max-staleness",
  context: "x-causal-context",
  ttl: "x-ttl",
  "expires-at": "x-expires-at",
  "idempotency-key": "idempotency-key",
  "replace-crdt": "x-replace-crdt",
  "if-match": "if-match",
  "if-none-match": "if-none-match",
  "if-unmodified-since": "if-unmodified-since",
  "if-modified-since": "if-modified-since",
  "last-event-id": "last-event-id",
  range: "range",
  "if-range": "if-range",
  "content-range": "content-range",
  "dry-run": "x-dry-run",
} as const;

export type HeaderOption = keyof typeof OPTION_HEADERS;

/** Where the words of an option are not just its name. `X-Context` and `X-Range` belong to other programs. */
const WORDS: Readonly<Partial<Record<HeaderOption, readonly string[]>>> = {
  consistency: ["consistency", "consistency-level"],
  context: ["causal-context"],
  ttl: ["ttl", "time-to-live", "expires-in", "expiration-ttl"],
  range: [],
  "content-range": [],
};

/** The option of each spelling, in lower case: with or without `x-`, and joined by hyphens, underscores or nothing. */
export const OPTION_OF_SPELLING: ReadonlyMap<string, HeaderOption> = new Map(
  // The keys of a constant object are known.
  (Object.keys(OPTION_HEADERS) as HeaderOption[]).flatMap((option) =>
    [OPTION_HEADERS[option], ...(WORDS[option] ?? [option]).flatMap(spellingsOf)].map(
      (spelling) => [spelling, option] as const,
    ),
  ),
);

function spellingsOf(words: string): string[] {
  return [words, `x-${words}`].flatMap((name) =>
    ["-", "_", ""].map((joint) => name.replaceAll("-", joint)),
  );
}
