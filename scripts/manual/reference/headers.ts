/** docs/headers.md, from the header schemas of the routes and the table of response headers. */
import { RESPONSE_HEADERS } from "../../../src/http/exchange/response-headers.ts";
import { twinsOf } from "../../../src/http/request/header-schema.ts";
import { ROUTES } from "../../../src/http/routes.ts";
import { type Row, code, page, table } from "./markdown.ts";

/** Headers that no route declares, because every route reads them or because their names vary. */
const UNDECLARED: readonly Row[] = [
  ["`X-Meta-NAME`", "", "User metadata, which is stored with the value and returned by reads."],
  ["`Authorization`", "", "`Bearer TOKEN`, if the cluster has [tokens](security.md#tokens)."],
  [
    "`Accept`",
    "",
    "The format of the response. `application/vnd.hutch.siblings+json` or `multipart/mixed` returns all siblings of a key, and `application/x-ndjson` streams a listing or a watch.",
  ],
  ["`traceparent`, `tracestate`", "", "The W3C trace context, for the setting `traces-url`."],
];

export function headersPage(): string {
  const responses = Object.entries(RESPONSE_HEADERS).map(([name, about]) => [code(name), about]);
  return page(
    "src/http/request/header-schema.ts and src/http/exchange/response-headers.ts",
    "# HTTP headers",
    "The [REST API](rest.md) lists the request headers of each route, and [limits](limits.md) their sizes. Header names are not case-sensitive.",
    "## Request headers",
    "Most headers can be sent as a query parameter instead. The header wins if both are present.",
    table(["header", "parameter", "meaning"], [...requestRows(), ...UNDECLARED]),
    "## Response headers",
    table(["header", "meaning"], responses),
  );
}

/** The first route that declares a header describes it. */
function requestRows(): Row[] {
  const rows = new Map<string, Row>();
  for (const schema of ROUTES.flatMap(({ headers }) => headers ?? [])) {
    const parameters = new Map(twinsOf(schema));
    for (const [name, { description }] of Object.entries(schema.shape)) {
      if (description === undefined) throw new Error(`Cannot document ${name}: describe it`);
      const row = [code(headerName(name)), code(parameters.get(name) ?? ""), description];
      if (!rows.has(name)) rows.set(name, row);
    }
  }
  return [...rows.values()];
}

/** `x-causal-context` is `X-Causal-Context`. */
export function headerName(name: string): string {
  return name.replaceAll(/\b(ttl|id)\b|\b[a-z]/g, (start) => start.toUpperCase());
}
