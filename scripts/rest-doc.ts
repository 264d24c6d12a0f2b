/**
 * Writes docs/rest.md from the OpenAPI document, which is made from the routes: `bun scripts/rest-doc.ts`. `test/docs/rest.test.ts` holds it fresh, and runs its examples.
 */
import { join } from "node:path";
import { openApiDocument } from "../src/http/openapi.ts";
import {
  PROBLEM_KINDS,
  REST_CODES,
  type RestCode,
  type Retry,
  retryOf,
} from "../src/base/errors.ts";
import { ROUTES } from "../src/http/routes.ts";
import { EXAMPLES } from "./rest-examples.ts";

export const REST_PAGE = join(import.meta.dir, "..", "docs", "rest.md");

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
  readonly responses: Readonly<
    Record<string, { readonly description: string; readonly content?: unknown }>
  >;
}

const HEAD = `# REST

Every call of a node. \`GET /v1/openapi.json\` says the same to programs, and \`bun scripts/rest-doc.ts\` makes this page from it. The examples run in their order on

\`\`\`console stays
$ hutch cluster
hutch: a cluster of 3 nodes is running
...
\`\`\`

- **Values** are raw bytes in and out. Any *bucket* works at once; its name is \`[a-z0-9][a-z0-9._-]{0,62}\`.
- **The key** is everything behind the bucket, percent-decoded once: 1 to 256 bytes of UTF-8. Write a backslash as \`%5C\`, or it arrives as a slash. Keys that no URL can carry (the segments \`.\` and \`..\`, bytes that are not UTF-8) go in base64url through \`/v1/kv64/{bucket}/{key}\`, with GET, PUT and DELETE.
- **Parameters.** Each header \`X-Name\` can be sent as \`?name=\` instead (\`X-Causal-Context\` as \`?context=\`); the header wins. A misspelt parameter (\`?tll=60\`) is 400, an unknown one is ignored. \`Content-Range\` is 400.
- **Answers** have \`X-Request-Id\` and \`X-Node\`, and no cache keeps them. \`HEAD\` is \`GET\` without the body.
- **Errors** are problem documents (RFC 9457) with a stable [\`code\`](#codes).
- **Roles** (\`read\`, \`write\`, \`admin\`, \`metrics\`) count where the cluster has [tokens](security.md#tokens).
`;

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
  { title: "One key", pattern: /^\/v1\/kv\/\{bucket\}\/\{key\}/ },
  { title: "Many keys", pattern: /^\/v1\/(kv\/|batch|export|import|watch)/ },
  { title: "Backups", pattern: /^\/v1\/(backup|restore)\// },
  { title: "Buckets", pattern: /^\/v1\/(buckets|caches)/ },
  {
    title: "Other stores' clients",
    pattern: /^\/(redis|unstorage)/,
    isList: true,
    intro:
      "For [clients of Upstash and unstorage](from-redis.md). A command that writes wants the role `write`.",
  },
  {
    title: "Cluster",
    pattern: /^\/v1\/(cluster|links)/,
    isList: true,
    intro: "Long work answers 202, with its job in `Location`.",
  },
  {
    title: "Administration",
    pattern: /^\/v1\/admin/,
    isList: true,
    intro:
      "Of the node that answers, or of the one that `?node=n2` names. Role `admin` where no other is named.",
    role: "admin",
  },
  {
    title: "Health, metrics, contract",
    pattern: /^\/(healthz|readyz|metrics|v1\/openapi|$)/,
    isList: true,
    intro: "Open to all where no role is named.",
    role: "none",
  },
];
/** The twins of keys in base64url are told in words, the page of the dashboard elsewhere. */
const NOT_LISTED = /^\/(v1\/kv64|ui)/;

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
  const page = `${HEAD}${sections.join("")}\n${headersText(calls.map(({ operation }) => operation))}\n${codesText()}`;
  const missing = Object.keys(PROBLEM_KINDS).filter(
    (code) => !page.includes(asCode(code)) && code !== SAID_TO_NODES,
  );
  if (missing.length > 0) throw new Error(`no word of ${missing.join(", ")}`);
  return page;
}

/** @param told which call has said a text already: what is the same is not repeated */
function sectionText(group: Group, calls: readonly Call[], told: Map<string, string>): string {
  const { title, isList = false, intro = "" } = group;
  const head = `\n## ${title}\n${intro === "" ? "" : `\n${intro}\n`}`;
  if (!isList) return head + calls.map((call) => callText(call, told)).join("");
  const lines = calls.map((call) => lineText(call, group, told));
  return `${head}\n${lines.join("\n")}\n${examplesText(calls)}`;
}

function callText({ name, operation }: Call, told: Map<string, string>): string {
  const { summary, parameters, requestBody, responses } = operation;
  const lines = [`\n### ${name}\n`, `${summary}. Role \`${operation["x-role"]}\`.\n`];
  if (requestBody !== undefined) lines.push(`- **body** ${bodyText(requestBody)}`);
  const query = parameters.filter((parameter) => parameter.in === "query");
  if (query.length > 0) lines.push(`- **query** ${query.map(parameterText).join(" · ")}`);
  const headers = parameters.filter((parameter) => parameter.in === "header");
  const headerNames = headers.map((header) => `\`${header.name}\``).join(", ");
  const answers = Object.entries(responses).filter(([, { content }]) => content === undefined);
  const answerTexts = answers.map(([status, { description }]) => `${status} ${description}`);
  for (const [title, text] of [
    ["[headers](#headers)", headerNames],
    ["answers", answerTexts.join(" · ")],
    ["problems", problemsText(responses)],
  ] as const) {
    if (text === "") continue;
    const before = text.length > 60 ? told.get(text) : undefined;
    lines.push(`- **${title}** ${before === undefined ? text : `as ${linkTo(before)}`}`);
    if (before === undefined) told.set(text, name);
  }
  return `${lines.join("\n")}\n${examplesText([{ name }])}`;
}

/** To the heading of a call, by its method. */
function linkTo(name: string): string {
  const anchor = name.toLowerCase().replaceAll(/[^a-z0-9 ]/g, "");
  return `[${name.slice(0, name.indexOf(" "))}](#${anchor.replaceAll(" ", "-")})`;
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
  const more = [
    ...(requestBody === undefined ? [] : [`body: ${bodyText(requestBody)}`]),
    ...queryTexts,
    problemsText(responses),
  ].filter((text) => text !== "");
  const role = operation["x-role"] === group.role ? "" : ` (\`${operation["x-role"]}\`)`;
  return `- **${name}**${role} ${[summary, ...more].join(" · ")}`;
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

function parameterText(parameter: Parameter): string {
  return `\`${parameter.name}\`${aboutText(parameter)}`;
}

function aboutText({ description }: Parameter): string {
  return description === undefined ? "" : ` (${description})`;
}

/** Codes that are told once, by what brings them. */
const COMMON: Readonly<Record<string, readonly RestCode[]>> = {
  "any call": [
    "bad-request",
    "unauthenticated",
    "forbidden",
    "wrong-cluster",
    "rate-limited",
    "internal",
  ],
  "a name": [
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
  "nodes that are away, or a clock that is off": ["unavailable", "clock-skew"],
};
/** The one code that no client gets: a node that joins does. */
const SAID_TO_NODES = "duplicate-node-id";
const TOLD_ONCE = new Set<string>(Object.values(COMMON).flat());

/** Those that are special to a call. */
function problemsText(responses: Operation["responses"]): string {
  const problems = Object.entries(responses).filter(([, { content }]) => content !== undefined);
  const own = problems.flatMap(([status, { description }]) => {
    const codes = description.split(", ").filter((code) => !TOLD_ONCE.has(code));
    return codes.length === 0 ? [] : [`${status} ${codes.map(asCode).join(", ")}`];
  });
  return own.join(" · ");
}

const asCode = (text: string): string => `\`${text}\``;

function headersText(operations: readonly Operation[]): string {
  const all = operations.flatMap(({ parameters }) =>
    parameters.filter((one) => one.in === "header"),
  );
  const byName = new Map(all.map(({ name, description = "" }) => [name, description]));
  const rows = [...byName].map(
    ([name, description]) => `- \`${name}\`: ${HEADERS[name] ?? description}`,
  );
  return `## Headers

Of requests; names in any case.

${rows.join("\n")}
- \`x-meta-NAME\`: metadata of the value, 4 KiB in all; given back
- \`authorization\`: \`Bearer TOKEN\`

${ANSWER_HEADERS}`;
}

function codesText(): string {
  const common = Object.entries(COMMON).map(
    ([cause, codes]) => `- ${cause}: ${codesByStatus(codes)}`,
  );
  const retried = (retry: Retry): string => {
    return codesByStatus(REST_CODES.filter((code) => retryOf(code) === retry));
  };
  return `## Codes

Each call above names the codes that are special to it. The others come with

${common.join("\n")}

A problem has a \`detail\` for people, and \`retry\` says whether to send the same again ([what was done](consistency.md#when-an-answer-is-an-error)):

- \`safe\`: yes. ${retried("safe")}
- \`safe-with-idempotency-key\`: yes, with the same key, as it may have been done. ${retried("safe-with-idempotency-key")}
- \`no\`: change something first. All others
`;
}

function codesByStatus(codes: readonly RestCode[]): string {
  const byStatus = new Map<number, string[]>();
  for (const code of codes) {
    const { status } = PROBLEM_KINDS[code];
    byStatus.set(status, [...(byStatus.get(status) ?? []), asCode(code)]);
  }
  return [...byStatus].map(([status, names]) => `${status} ${names.join(", ")}`).join(" · ");
}

/** Where a few words are not enough. */
const HEADERS: Readonly<Record<string, string>> = {
  "x-consistency":
    "`ONE`, `QUORUM`, `ALL`, or `r=2, w=2, pr=1, pw=1, dw=1, sloppy=?0` ([consistency.md](consistency.md))",
  "x-causal-context":
    "what this write follows, from a read or a write; it replaces exactly that. A DELETE without one deletes what a quorum shows",
  "x-ttl": "`60`, `60s`, `5m`, `2h`, `7d`, or `keep`; 1 s to 10 years",
  "x-expires-at": "the same as an instant of RFC 3339",
  "idempotency-key":
    "a repetition within 10 minutes is the same write, on whichever node it arrives. That of a PATCH is answered with the value as it is by then, in strong buckets with [the first answer](strong.md#what-is-promised)",
  "if-match":
    "ETags or `*`; else 412, with the `etag`, `context` and `expiresAt` of the stored value. In an ordinary bucket two concurrent writers may both pass (`X-Condition: advisory`); in a strong bucket or a cache only one does (`exact`)",
  "if-none-match": "the same the other way round",
  "if-unmodified-since":
    "a date as in `last-modified`, whole seconds; else 412. Without `if-match`, and where the key is there",
  "if-modified-since": "the same the other way round, without `if-none-match`; else 304",
  range:
    "`bytes=0-999`, `bytes=500-` or `bytes=-500`: that part of one value, as it is stored; several parts get the whole",
  "if-range": "an ETag: the part only of this version, of any other the whole",
  "x-timeout": "`250ms`, `2s`; at most 60 s",
};

const ANSWER_HEADERS = `Of answers:

- \`x-causal-context\`: send it with the write that follows this read
- \`x-acks\`: of writes: \`n\` copies, \`ok\` answered by now, \`primary\` of them owners, \`hinted\` kept for others, \`durable\` on disk
- \`x-replies\`: the same of reads
- \`x-siblings\`: how many values there are, where more than one
- \`x-conflict-mode\`, \`x-conflict-dropped\`: \`siblings\` or \`lww\`; how many values \`lww\` dropped just now, or a PUT without a context replaced besides one
- \`x-read-repair\`: replies differed and were merged, \`done\` or \`incomplete\`
- \`x-tombstone\`: of a 404: the key was deleted, and the context covers the deletion
- \`x-session\`, \`x-expires-at\`, \`x-effective-n\`, \`etag\`, \`last-modified\`, \`x-meta-NAME\`: as their names say
`;

if (import.meta.main) await Bun.write(REST_PAGE, restPage());
