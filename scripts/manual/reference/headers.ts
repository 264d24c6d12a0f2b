/** The headers in docs/reference/rest.md, from the header schemas of the routes and the table of response headers. */
import { RESPONSE_HEADERS } from "../../../src/http/exchange/response-headers.ts";
import { twinsOf } from "../../../src/http/request/header-schema.ts";
import { ROUTES } from "../../../src/http/routes.ts";
import { type Row, code, table } from "./markdown.ts";

/** Headers that no route declares, because every route reads them or because their names vary. */
const UNDECLARED: readonly Row[] = [
  ["`X-Meta-NAME`", "", "User metadata, which is stored with the value and returned by reads."],
  ["`Authorization`", "", "`Bearer TOKEN`, if the cluster has [tokens](security.md#tokens)."],
  [
    "`Accept`",
    "",
    "The format of the response. `application/vnd.hutch.siblings+json` or `multipart/mixed` returns all siblings of a key, and `application/x-ndjson` streams a listing or a watch.",
  ],
  [
    "`X-Patience`",
    "",
    "In a [coalesced call](../internals/decisions/interfaces.md#coalesced-calls) without `X-Timeout`, the milliseconds after which its client gives up. It limits only how long the request [waits in a queue](limits.md#where-a-request-waits).",
  ],
  [
    "`X-Dry-Run`",
    "",
    "No route takes it, so it [refuses a write](#options-that-a-route-does-not-take). A route with a dry run has `?dry-run`.",
  ],
  ["`traceparent`, `tracestate`", "", "The W3C trace context, for the setting `traces-url`."],
];

/** The OpenAPI document describes these in full. The page shows the first sentences, and links to the rest. */
const EXPLAINED: Readonly<Record<string, readonly [sentenceCount: number, link: string]>> = {
  "x-session": [1, "[sessions](../consistency.md#sessions)"],
  "if-match": [2, "[conditional writes](guarantees.md#conditional-writes)"],
  "x-max-staleness": [1, "[bounded staleness](../consistency.md#hot-keys)"],
  "x-causal-context": [3, "[conflicts](../consistency.md#concurrent-writes)"],
  "idempotency-key": [1, "[duplicate writes](../consistency.md#retries)"],
};

/** Headers that few applications send or read end their table. */
const RARE =
  /^`(If-(Unmodified|Modified)-Since|X-(Attempt|Batch|Dry-Run|Patience|Send-Alone)|traceparent)`/;

function commonFirst(rows: readonly Row[]): Row[] {
  return rows.toSorted(([a], [b]) => Number(RARE.test(a!)) - Number(RARE.test(b!)));
}

function meaningOf(name: string, description: string): string {
  const explained = EXPLAINED[name];
  if (explained === undefined) return description;
  const [sentenceCount, link] = explained;
  const sentences = description.split(/(?<=\.) /).slice(0, sentenceCount);
  return `${sentences.join(" ")} See ${link}.`;
}

export function headersSection(): string[] {
  const responses = Object.entries(RESPONSE_HEADERS).map(([name, about]) => [code(name), about]);
  return [
    "## HTTP headers",
    "### Request headers",
    "A header wins over its query parameter.",
    table(["header", "parameter", "meaning"], commonFirst([...requestRows(), ...UNDECLARED])),
    "### Response headers",
    table(["header", "meaning"], commonFirst(responses)),
  ];
}

/** The first route that declares a header describes it. */
function requestRows(): Row[] {
  const rows = new Map<string, Row>();
  for (const schema of ROUTES.flatMap(({ headers }) => headers ?? [])) {
    const parameters = new Map(twinsOf(schema));
    for (const [name, { description }] of Object.entries(schema.shape)) {
      if (description === undefined) throw new Error(`Cannot document ${name}: describe it`);
      const meaning = meaningOf(name, description);
      const row = [code(headerName(name)), code(parameters.get(name) ?? ""), meaning];
      if (!rows.has(name)) rows.set(name, row);
    }
  }
  return [...rows.values()];
}

/** `x-causal-context` is `X-Causal-Context`. */
export function headerName(name: string): string {
  return name.replaceAll(/\b(ttl|id)\b|\b[a-z]/g, (start) => start.toUpperCase());
}
