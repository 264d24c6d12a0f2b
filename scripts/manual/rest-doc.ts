/** docs/reference/rest.md, from the OpenAPI document of the routes. `test/docs/rest.test.ts` runs its examples. */
import { openApiDocument } from "../../src/http/openapi.ts";
import {
  PROBLEM_KINDS,
  REST_CODES,
  type RestCode,
  type Retry,
  retryOf,
} from "../../src/base/errors.ts";
import { ROUTES } from "../../src/http/routes.ts";
import { consistencyLevelsSection } from "./reference/consistency-levels.ts";
import { headerName, headersSection } from "./reference/headers.ts";
import { code, codes, page, table } from "./reference/markdown.ts";
import { EXAMPLES } from "./rest-examples.ts";

interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly description?: string;
}

interface Content {
  readonly schema?: { readonly properties?: Readonly<Record<string, unknown>> };
}

interface Operation {
  readonly summary: string;
  readonly "x-role": string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: {
    readonly description: string;
    readonly content: Readonly<Record<string, Content>>;
  };
  readonly responses: Readonly<Record<string, { readonly description: string }>>;
}

const HEAD = `# REST API

These are all routes of a node, except for the dashboard's files, which browsers may cache. The examples run in order against a local cluster:

\`\`\`console stays
$ hutch cluster
hutch: a cluster of 3 nodes is running
...
\`\`\`

- **Values** are raw bytes. A write creates its bucket, unless its token lacks the role \`admin\`.
- **The key** is the rest of the path after the bucket, percent-decoded once, and must be UTF-8. See also [unusual keys and requests](#unusual-keys-and-requests).
- **Percent-encode keys and prefixes,** and write \`#\` as \`%23\`. curl drops everything from a \`#\` on, so **a deletion with \`?prefix=USER#1#\` deletes all users.** Its \`--url-query\` encodes a parameter, and so does \`-G --data-urlencode\` before curl 7.87.
- **Parameters.** Most [headers](#http-headers) can be sent as query parameters instead, such as \`?ttl=60\`. See also [options that a route does not take](#options-that-a-route-does-not-take).
- **Responses** carry \`X-Request-Id\`, \`X-Node\` and \`Cache-Control: no-store\`. \`HEAD\` is \`GET\` without the body.
- **Errors** are problem documents (RFC 9457) with a stable [\`code\`](#codes).
- **Roles** apply if the cluster has [tokens](security.md#tokens).`;

const TAIL = `## Options that a route does not take

One rule holds for all routes on keys or on a bucket, and for all others that change something. It covers headers, parameters, and the fields of a body that the route does not expect.

| the option | examples | result |
| --- | --- | --- |
| would prevent or narrow a write | \`?dry-run=1\` on a DELETE or a drain, a condition on a batch, \`?after\` on a deletion by prefix, \`?bucket\` on a repair | HTTP 400, and nothing is changed |
| is a misspelt parameter of the route | \`?tll=60\` on a PUT | HTTP 400 |
| cannot change the result | a TTL or an idempotency key on a read, a timeout, your own parameter on one key | nothing |
| is any other, or a near spelling | \`?limit\` on an export, \`Idempotency-Key\` on a restore, \`X-Consistency-Level\` | The request is served without it, and \`X-Ignored\` names it. The node logs \`option_ignored\` once for each route and option. |

- The first row applies to no read, and to no level, session, TTL or idempotency key. So a wrapper may send these with every call.
- An option that is empty or off counts as absent, but a bare or empty \`dry-run\` is on. \`If-Match\` and \`If-None-Match\` are refused even when empty.
- \`?reverse\`, \`?values\` and \`?explain\` need no value. \`?force\` and \`?all\` do.
- The query of a Redis command in the path holds further arguments of that command, as in \`?EX=100\`. A command that writes refuses \`dry-run\` and the \`if-\` conditions there, with any value.
- The preview of a layout changes nothing, so it takes \`dry-run\`.

## Unusual keys and requests

- A URL cannot carry the segments \`.\` and \`..\`, or bytes that are not UTF-8: \`%FF\` is HTTP 400, and the raw byte arrives as U+FFFD. Send such a key in base64url, with \`/v1/kv64\` or \`/v1/touch64\` in place of \`/v1/kv\` or \`/v1/touch\`.
- Some [proxies](proxies.md#configurations) merge the slashes of \`//\`. Send a key with \`//\` or a leading \`/\` in base64url too, as hutch's own clients do.
- Write a backslash as \`%5C\`, or it arrives as a slash.
- A write of a value with \`Content-Range\` is HTTP 400.
- If the HTTP server itself refuses a request, as it does oversized headers, the error is not a problem document.
- HTTP pipelining works on Bun 1.5.0. On earlier versions, a request behind an unfinished response may close the connection.`;

interface Group {
  readonly title: string;
  /** Calls belong to the first group that fits. */
  readonly pattern: RegExp;
  /** Calls without much to say are lines of a list, with the examples below. */
  readonly isList?: boolean;
  readonly intro?: string;
  /** What a call of the group needs unless its line says otherwise. */
  readonly role?: string;
}

/** In the order of the page. */
const GROUPS: readonly Group[] = [
  { title: "One key", pattern: /^\/v1\/(kv|touch)\/\{bucket\}\/\{key\}/ },
  { title: "Many keys", pattern: /^\/v1\/(kv\/|batch|export|import|watch|deletions)/ },
  {
    title: "Buckets",
    pattern: /^\/v1\/(buckets|caches)/,
    intro: "The bodies hold [bucket properties](bucket-properties.md).",
  },
  { title: "Backups", pattern: /^\/v1\/(backup|restore)(\/|$)/ },
  {
    title: "Upstash and unstorage",
    pattern: /^\/(redis|unstorage)/,
    isList: true,
    intro:
      "These routes serve the [clients of Upstash and unstorage](../from-redis.md). A Redis command that writes needs the role `write`.",
  },
  {
    title: "Cluster",
    pattern: /^\/v1\/(cluster|links|token)/,
    isList: true,
    intro:
      "A long-running change responds with HTTP 202, and `Location` names its job. A partition counts as `syncing` while a replica is down, although it still serves.",
  },
  {
    title: "Administration",
    pattern: /^\/v1\/admin/,
    isList: true,
    intro:
      "These routes act on the node that receives the request, or on the node that `?node=n2` names. They need the role `admin` unless another is shown.",
    role: "admin",
  },
  {
    title: "Health, metrics and OpenAPI",
    pattern: /^\/(healthz|readyz|metrics|v1\/openapi|$)/,
    isList: true,
    intro: "These routes need no token unless a role is shown.",
    role: "none",
  },
];
/** The twins of keys in base64url are told in words, the page of the dashboard elsewhere. */
const NOT_LISTED = /^\/(v1\/(kv|touch)64|ui)/;

interface Call {
  readonly path: string;
  readonly name: string;
  readonly operation: Operation;
}

export function restPage(): string {
  const paths = openApiDocument(ROUTES)["paths"] as Record<string, Record<string, Operation>>;
  const calls = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations)
      .filter(([method]) => method !== "head" && !NOT_LISTED.test(path))
      .map(([method, operation]) => ({ path, name: `${method.toUpperCase()} ${path}`, operation })),
  );
  const groupOf = (path: string): Group | undefined =>
    GROUPS.find(({ pattern }) => pattern.test(path));
  const lost = calls.filter(({ path }) => groupOf(path) === undefined);
  if (lost.length > 0) throw new Error(`no group for ${lost.map(({ name }) => name).join(", ")}`);
  const told = new Map<string, string>();
  const sections = GROUPS.map((group) => {
    const own = calls.filter(({ path }) => groupOf(path) === group);
    return sectionText(group, own, told);
  });
  const source = "the routes in src/http and scripts/manual/rest-doc.ts";
  const reference = [...headersSection(), ...consistencyLevelsSection(), codesText()];
  return page(source, HEAD, sections.join("").trim(), ...reference, TAIL);
}

/** @param told which call has said a text already: what is the same is not repeated */
function sectionText(group: Group, calls: readonly Call[], told: Map<string, string>): string {
  const { title, isList = false, intro = "" } = group;
  const head = `\n## ${title}\n${intro === "" ? "" : `\n${intro}\n`}`;
  if (!isList) return head + calls.map((call) => callText(call, told)).join("");
  const lines = calls.map((call) => lineText(call, group, told));
  return `${head}\n${lines.join("\n")}\n${examplesText(calls)}`;
}

const EXPIRY_NOTE = "`X-TTL` or `X-Expires-At` is the expiry of each put that has none of its own.";

/** What the table of routes does not say of a call. */
const NOTES: Readonly<Record<string, string>> = {
  "GET /v1/kv/{bucket}/{key}":
    "A value whose type does not satisfy `Accept` is HTTP 406. JSON satisfies `text/*`, and a value without a type, or of `text/plain` or `application/octet-stream`, satisfies any `Accept`.",
  "GET /v1/kv/{bucket}":
    "A listing reads a quorum of each partition, whatever the level. `complete` says that no page follows. `partial` says that some partitions had no quorum, so keys may be missing or stale. `X-Ignored` then names a level above `ONE`, unless a stream has already begun.",
  "POST /v1/batch": `After a timeout or a failed operation, repeat the whole batch unchanged, under the same \`Idempotency-Key\`. Writes are recognised by their position, so a batch of only the failed ones can apply them twice. ${EXPIRY_NOTE} A patch does not take it.`,
  "POST /v1/import/{bucket}": `${EXPIRY_NOTE} A patch or an exported record does not take it. Exported records are stored at a quorum, and \`X-Ignored\` names a level that asks for more.

After a lost response, repeat the import under the same \`Idempotency-Key\` within ten minutes, and its increments count once. Writes are recognised by their line, so keep each record on its line. A cache ignores the key, and \`X-Ignored\` names it.`,
};

function callText({ name, operation }: Call, told: Map<string, string>): string {
  const { summary, parameters, requestBody, responses } = operation;
  const lines = [`\n### ${name}\n`, `${summary}. Role \`${operation["x-role"]}\`.\n`];
  const query = parameters.filter((parameter) => parameter.in === "query");
  lines.push(...query.map((one) => `- ${parameterText(one)}`));
  const headers = parameters.filter((parameter) => parameter.in === "header");
  const headerNames = codes(headers.map((header) => headerName(header.name)));
  const answers = Object.entries(responses).filter(([status]) => Number(status) < 400);
  const answerTexts = answers.map(([status, { description }]) => `${status} ${description}`);
  for (const [title, text] of [
    ["body", requestBody === undefined ? "" : bodyText(requestBody)],
    ["[headers](#http-headers)", headerNames],
    ["responses", answerTexts.join("; ")],
    ["errors", problemsText(responses)],
  ] as const) {
    if (text === "") continue;
    const before = text.length > 60 ? told.get(text) : undefined;
    lines.push(`- **${title}** ${before === undefined ? text : `as ${linkTo(before)}`}`);
    if (before === undefined) told.set(text, name);
  }
  if (NOTES[name] !== undefined) lines.push(`\n${NOTES[name]}`);
  return `${lines.join("\n")}\n${examplesText([{ name }])}`;
}

/** To the heading of a call. */
function linkTo(name: string): string {
  const anchor = name.toLowerCase().replaceAll(/[^a-z0-9 ]/g, "");
  return `[${name}](#${anchor.replaceAll(" ", "-")})`;
}

function lineText({ name, operation }: Call, group: Group, told: Map<string, string>): string {
  const { summary, parameters, requestBody, responses } = operation;
  const query = parameters.filter((parameter) => parameter.in === "query");
  const queryTexts = query.map((parameter) => {
    const text = `\`?${parameter.name}\`${aboutText(parameter)}`;
    const isTold = told.has(text);
    told.set(text, name);
    return isTold ? `\`?${parameter.name}\`` : text;
  });
  const problems = problemsText(responses);
  const before = problems.length > 60 ? told.get(problems) : undefined;
  if (before === undefined) told.set(problems, name);
  const sentences = [
    summary,
    requestBody === undefined ? "" : `Body: ${bodyText(requestBody)}`,
    query.length === 0 ? "" : `Query: ${queryTexts.join(", ")}`,
    problems === "" ? "" : `Errors: ${before === undefined ? problems : `as ${code(before)}`}`,
  ].filter((text) => text !== "");
  const role = operation["x-role"] === group.role ? "" : ` (\`${operation["x-role"]}\`)`;
  return `- **${name}**${role} ${sentences.join(". ")}.`;
}

function examplesText(calls: readonly Pick<Call, "name">[]): string {
  const examples = calls.flatMap(({ name }) => EXAMPLES[name]?.trim() ?? []);
  return examples.length === 0 ? "" : `\n\`\`\`console\n${examples.join("\n\n")}\n\`\`\`\n`;
}

function bodyText({ description, content }: NonNullable<Operation["requestBody"]>): string {
  const [[mediaType, { schema }]] = Object.entries(content) as [[string, Content]];
  const fields = Object.keys(schema?.properties ?? {}).map((name) => `\`${name}\``);
  return fields.length === 0 ? `${description} (\`${mediaType}\`)` : fields.join(", ");
}

function parameterText({ name, description }: Parameter): string {
  return code(`?${name}`) + (description === undefined ? "" : `: ${description}`);
}

function aboutText({ description }: Parameter): string {
  return description === undefined ? "" : ` (${description})`;
}

/** Codes that are told once, by what brings them. */
const COMMON: Readonly<Record<string, readonly RestCode[]>> = {
  "any request": [
    "bad-request",
    "unauthenticated",
    "forbidden",
    "wrong-cluster",
    "rate-limited",
    "internal",
  ],
  "a path": [
    "bad-bucket",
    "bad-key",
    "bad-key-encoding",
    "key-too-long",
    "no-such-route",
    "method-not-allowed",
  ],
  "a header or parameter": [
    "bad-consistency",
    "bad-timeout",
    "bad-session",
    "bad-ttl",
    "bad-context",
    "context-mismatch",
    "metadata-too-large",
    "not-acceptable",
  ],
  "a body": [
    "bad-json",
    "unknown-field",
    "body-timeout",
    "value-too-large",
    "unsupported-encoding",
    "unsupported-media-type",
  ],
  "nodes that are down, overload or clock skew": ["unavailable", "overloaded", "clock-skew"],
};
const TOLD_ONCE = new Set<string>(Object.values(COMMON).flat());

/** Those that are special to a call. The table of codes has their statuses. */
function problemsText(responses: Operation["responses"]): string {
  const problems = Object.entries(responses).filter(([status]) => Number(status) >= 400);
  const names = problems.flatMap(([, { description }]) => description.split(", "));
  return codes(names.filter((name) => !TOLD_ONCE.has(name)));
}

const RETRY_ADVICE: Readonly<Record<Retry, string>> = {
  safe: "The request had no effect, except that an import or a restore keeps the records that it had written. Retry it, after `Retry-After` if that is present.",
  "safe-with-idempotency-key":
    "The write may have been applied. Retry it with the same `Idempotency-Key`.",
  no: "The same request would fail again until its cause is removed.",
};

/** The codes whose names do not say what their titles say. */
const TITLED: ReadonlySet<RestCode> = new Set<RestCode>([
  "context-mismatch",
  "layout-conflict",
  "would-underreplicate",
  "wrong-cluster",
  "idempotency-mismatch",
  "write-indeterminate",
]);

function codeText(name: RestCode): string {
  return TITLED.has(name) ? `${code(name)} (${PROBLEM_KINDS[name].title})` : code(name);
}

function codesText(): string {
  const common = Object.entries(COMMON).map(([cause, names]) => `- ${cause}: ${codes(names)}`);
  const advice = Object.entries(RETRY_ADVICE).map(([retry, text]) => {
    const names = REST_CODES.filter((name) => retryOf(name) === retry);
    return [code(retry), text, retry === "no" ? "all other codes" : codes(names)];
  });
  const rows = [...Map.groupBy(REST_CODES, (name) => PROBLEM_KINDS[name].status)]
    .toSorted(([a], [b]) => a - b)
    .map(([status, names]) => [String(status), names.map(codeText).join(", ")]);
  return [
    "## Codes",
    "A problem document has a `code` for programs and a `detail` for people. Its member `retry` says whether to try again, and may override the default of its code.",
    table(["retry", "meaning", "the default of"], advice),
    table(["status", "codes"], rows),
    "The routes above do not repeat the codes with these common causes:",
    common.join("\n"),
  ].join("\n\n");
}
