/**
 * What a program answers to the requests and the program of a release, as shapes: which members, headers, parameters and metrics there are, and of
 * which kind, not what they say this time. A shape is JSON itself: `{"a":"number","b":["text"]}`; "any" fits all.
 */
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { removalOf } from "../../src/config/removed-settings.ts";
import { hutchInShell } from "../harness/program.ts";
import type { ReleasedCluster } from "./cluster.ts";

export type Shape = string | readonly Shape[] | { readonly [member: string]: Shape };

export interface Answer {
  /** The line of `requests.sh`. */
  readonly request: string;
  readonly status: number;
  readonly headers: readonly string[];
  readonly body: Shape;
}

const MARK = "answer-to-line";
/** In front of the requests: each answer comes behind the number of its line, and with its headers. */
const PRELUDE = `
answer() { printf '\\n${MARK} %d\\n' "\${BASH_LINENO[1]}"; }
curl() {
  # Who watches a bucket is told at once that it does, and then nothing for as long as it stays.
  case "$1" in */v1/watch/*) set -- "$@" --max-time 3 ;; esac
  answer
  case "$*" in *v1/buckets/*force=1*) voted "$@" ;; *) request "$@" ;; esac
}
request() { command curl --max-time 20 --silent --show-error --include "$@"; }
# Nodes that start on copied data abstain from votes on the layout for some seconds.
voted() {
  for _ in {1..60}; do
    response=$(request "$@")
    case "$response" in *'"granted":'*) sleep 0.5 ;; *) break ;; esac
  done
  printf '%s\\n' "$response"
}
hutch() { answer; eval "$HUTCH"' "$@"'; }
`;
/** Of the connection, not of the answer. */
const PASSING_HEADERS = ["connection", "content-length", "date", "keep-alive", "transfer-encoding"];

/** Runs the page in one shell, line by line. */
export async function answersOf(cluster: ReleasedCluster, page: string): Promise<Answer[]> {
  const { directory } = cluster;
  const { HUTCH_CA, HUTCH_TOKEN } = cluster.environment;
  const settings = `cacert = "${HUTCH_CA}"\nheader = "Authorization: Bearer ${HUTCH_TOKEN}"\n`;
  writeFileSync(join(directory, ".curlrc"), settings);
  const script = join(directory, "requests.sh");
  writeFileSync(script, page);
  const shell = Bun.spawn(["bash", "-c", `${PRELUDE}source "${script}"`], {
    env: {
      ...process.env,
      ...cluster.environment,
      CURL_HOME: directory,
      U: cluster.urlOf("n1"),
      HUTCH: hutchInShell(cluster.checkout),
    },
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  const [printed, complaints] = await Promise.all([shell.stdout.text(), shell.stderr.text()]);
  const lines = page.split("\n");
  const [, ...answers] = printed.split(new RegExp(`\\n${MARK} (\\d+)\\n`));
  if (answers.length === 0) throw new Error(`no answers: ${complaints}`);
  const found: Answer[] = [];
  for (let i = 0; i < answers.length; i += 2)
    found.push(answerOf(lines[Number(answers[i]) - 1]!, answers[i + 1]!));
  return found;
}

function answerOf(request: string, printed: string): Answer {
  if (!request.startsWith("curl "))
    return { request, status: 0, headers: [], body: bodyShape("json", printed) };
  const end = printed.indexOf("\r\n\r\n");
  const [first = "", ...fields] = printed.slice(0, end).split("\r\n");
  const headers = new Map(
    fields.map((field) => {
      const colon = field.indexOf(":");
      return [field.slice(0, colon).toLowerCase(), field.slice(colon + 1).trim()];
    }),
  );
  const names = [...headers.keys()].filter((name) => !PASSING_HEADERS.includes(name)).sort();
  const body = bodyShape(headers.get("content-type") ?? "", printed.slice(end + 4));
  return { request, status: Number(first.split(" ")[1]), headers: names, body };
}

function bodyShape(type: string, body: string): Shape {
  if (body === "") return "nothing";
  if (body.startsWith("# ")) return metricsShape(body);
  if (body.startsWith('{"openapi":')) return contractShape(JSON.parse(body));
  if (type.includes("json")) return shapeOf(jsonIn(body));
  const event = /^data: (.*)$/m.exec(body);
  return type === "text/event-stream" && event !== null ? shapeOf(JSON.parse(event[1]!)) : "text";
}

/** One document, or one in each line. */
function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return linesOf(text).map((line) => JSON.parse(line));
  }
}

const linesOf = (text: string): string[] => text.split("\n").filter((line) => line !== "");

/** Names of samples with the names of their labels, `hutch_http_problems_total{code}`, and the type of each metric, even of one without samples. */
function metricsShape(text: string): Shape {
  const samples = linesOf(text).filter((line) => !line.startsWith("#"));
  const names = samples.map((line) => {
    const [, name = "", labels = ""] = /^([^{ ]+)(?:\{(.*)\})? /.exec(line) ?? [];
    return `${name}{${[...labels.matchAll(/(\w+)="/g)].map(([, label]) => label).join()}}`;
  });
  const types = [...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name, type]) => [name, type]);
  const sampled = [...new Set(names)].sort().map((name) => [name, "number"]);
  return Object.fromEntries([...types, ...sampled]);
}

interface Contract {
  readonly paths: Record<string, Record<string, Operation>>;
}

interface Operation {
  readonly parameters: readonly { readonly in: string; readonly name: string }[];
  readonly requestBody?: { readonly content: Record<string, { schema?: { properties?: object } }> };
  readonly responses: object;
}

/** Of each route what it takes and with which statuses it answers. */
function contractShape({ paths }: Contract): Shape {
  const routes = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { parameters, requestBody, responses }]) => {
      const bodies = Object.entries(requestBody?.content ?? {}).map(([type, { schema }]) => [
        type,
        setOf(Object.keys(schema?.properties ?? {})),
      ]);
      const names = setOf(parameters.map((each) => `${each.in} ${each.name}`));
      const statuses = setOf(Object.keys(responses));
      return [`${method} ${path}`, { names, bodies: Object.fromEntries(bodies), statuses }];
    }),
  );
  return Object.fromEntries(routes);
}

const setOf = (names: readonly string[]): Shape =>
  Object.fromEntries(names.map((name) => [name, "any"]));

export function shapeOf(json: unknown): Shape {
  if (json === null) return "any";
  if (Array.isArray(json)) return json.length === 0 ? [] : [json.map(shapeOf).reduce(both)];
  if (typeof json === "object")
    return Object.fromEntries(Object.entries(json).map(([name, value]) => [name, shapeOf(value)]));
  return typeof json;
}

/** The shape of elements that are not alike: all members of all of them. */
function both(one: Shape, other: Shape): Shape {
  if (isObject(one) && isObject(other)) {
    const names = [...new Set([...Object.keys(one), ...Object.keys(other)])];
    return Object.fromEntries(
      names.map((name) => [name, both(one[name] ?? other[name]!, other[name] ?? one[name]!)]),
    );
  }
  if (isArray(one) && isArray(other)) return [...one, ...other].slice(0, 1);
  return one === other ? one : "any";
}

const isArray = (shape: Shape): shape is readonly Shape[] => Array.isArray(shape);
const isObject = (shape: Shape): shape is { readonly [member: string]: Shape } =>
  typeof shape === "object" && !isArray(shape);

/** A list of all settings, in either spelling, no longer shows the removed ones. */
const isRemovedSetting = (name: string, list: object): boolean =>
  removalOf(name) !== undefined && ("gc-delay" in list || "gcDelayMs" in list);

/** Paths of what was there and is not, or is of another kind. More than there was is no loss. */
export function lossesOf(now: Shape | undefined, was: Shape, path = ""): string[] {
  if (now === undefined) return [`${path} is gone`];
  if (was === "any" || now === was) return [];
  if (isArray(now) && isArray(was))
    return was.length === 0 || now.length === 0 ? [] : lossesOf(now[0], was[0]!, `${path}[]`);
  if (isObject(now) && isObject(was))
    return Object.entries(was).flatMap(([name, shape]) =>
      isRemovedSetting(name, was) ? [] : lossesOf(now[name], shape, `${path}.${name}`),
    );
  return [`${path} was ${JSON.stringify(was)}, is ${JSON.stringify(now)}`];
}

export type Printed = { readonly [member: string]: Shape };

/** What `program.ts` prints, run as the program of somebody who has installed the checkout of the cluster. */
export async function printedBy(cluster: ReleasedCluster, program: string): Promise<Printed> {
  const { directory, checkout } = cluster;
  const application = mkdtempSync(join(directory, "application-"));
  mkdirSync(join(application, "node_modules"), { recursive: true });
  symlinkSync(checkout, join(application, "node_modules", "hutch"));
  writeFileSync(join(application, "program.ts"), program);
  const arguments_ = [cluster.urlOf("n1"), join(application, "data")];
  const child = Bun.spawn([process.execPath, join(application, "program.ts"), ...arguments_], {
    env: {
      ...process.env,
      BUN_BE_BUN: "1",
      ...cluster.environment,
      NODE_EXTRA_CA_CERTS: join(directory, "ca.pem"),
    },
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  const [printed, complaints] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  if ((await child.exited) !== 0) throw new Error(`program.ts: ${complaints}`);
  return shapeOf(JSON.parse(printed)) as Printed;
}
