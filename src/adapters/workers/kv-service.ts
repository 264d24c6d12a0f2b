/**
 * Implements the protocol of a KV binding of `workerd` on a bucket, so that `env.KV` of an
 * unchanged Worker is hutch.
 *
 *   GET    /{key}                                the value, with its metadata as a header; 404
 *   PUT    /{key}?expiration=&expiration_ttl=    the same header
 *   DELETE /{key}
 *   GET    /?prefix=&cursor=&key_count_limit=    {"keys":[{"name":"a"}],"list_complete":true}
 *   POST   /bulk/get                             {"keys":["a","b"],"type":"json","withMetadata":true}
 *
 * The Worker gets the status and reason phrase of a failure, so the phrase is the reason.
 */

import { HutchClient, RequestError } from "../../client/index.ts";
import { KvNamespace, type ValueType } from "./kv-namespace.ts";

const METADATA = "CF-KV-Metadata";
const BAD_REQUEST = 400;
/** The status for a wrong environment, in which no node was contacted. */
const MISCONFIGURED = 500;

/** A variable that is not set is `null` there. */
type Variable = string | null | undefined;

export interface KvServiceEnvironment {
  /** Addresses of nodes, separated by commas. */
  readonly HUTCH_URL?: Variable;
  readonly HUTCH_TOKEN?: Variable;
  /** Default: `kv`. */
  readonly HUTCH_BUCKET?: Variable;
}

interface ManyKeys {
  readonly keys: readonly string[];
  readonly type?: ValueType;
  readonly withMetadata?: boolean;
}

/** An isolate has one environment for all its requests, and its client learns which nodes respond. */
const namespaces = new WeakMap<KvServiceEnvironment, KvNamespace>();

export const kvService = {
  fetch: async (request: Request, environment: KvServiceEnvironment): Promise<Response> => {
    try {
      return await answerTo(request, namespaceOf(environment));
    } catch (thrown) {
      return refusal(thrown);
    }
  },
};

function namespaceOf(environment: KvServiceEnvironment): KvNamespace {
  const known = namespaces.get(environment);
  if (known !== undefined) return known;
  const urls = (environment.HUTCH_URL ?? "").split(",");
  const client = new HutchClient({ urls, token: environment.HUTCH_TOKEN ?? undefined });
  const namespace = new KvNamespace(client, environment.HUTCH_BUCKET ?? "kv");
  namespaces.set(environment, namespace);
  return namespace;
}

async function answerTo(request: Request, kv: KvNamespace): Promise<Response> {
  const { pathname, searchParams } = new URL(request.url);
  const key = decodeURIComponent(pathname.slice(1));
  switch (request.method) {
    case "GET":
      return key === "" ? listed(kv, searchParams) : valueOf(kv, key);
    case "PUT":
      await put(kv, key, searchParams, request);
      return new Response();
    case "DELETE":
      await kv.delete(key);
      return new Response();
    default:
      // The runtime made it.
      return valuesOf(kv, (await request.json()) as ManyKeys);
  }
}

async function valueOf(kv: KvNamespace, key: string): Promise<Response> {
  const { value, metadata } = await kv.getWithMetadata(key, "arrayBuffer");
  if (value === null) return new Response(null, { status: 404 });
  const headers: Record<string, string> =
    metadata === null ? {} : { [METADATA]: asciiJson(metadata) };
  return new Response(value, { headers });
}

async function put(
  kv: KvNamespace,
  key: string,
  query: URLSearchParams,
  { headers, body }: Request,
): Promise<void> {
  const metadata = headers.get(METADATA);
  await kv.put(key, body ?? "", {
    expiration: numberIn(query, "expiration"),
    expirationTtl: numberIn(query, "expiration_ttl"),
    metadata: metadata === null ? undefined : JSON.parse(metadata),
  });
}

async function listed(kv: KvNamespace, query: URLSearchParams): Promise<Response> {
  const page = await kv.list({
    prefix: query.get("prefix"),
    cursor: query.get("cursor"),
    limit: numberIn(query, "key_count_limit"),
  });
  // The runtime wants metadata as a string here. `JSON.stringify` leaves out what is undefined.
  const keys = page.keys.map((key) => ({ ...key, metadata: JSON.stringify(key.metadata) }));
  return Response.json({ ...page, keys });
}

async function valuesOf(
  kv: KvNamespace,
  { keys, type, withMetadata }: ManyKeys,
): Promise<Response> {
  // A bulk read supports text and JSON, and the node's response is one or the other.
  const wanted = { type: type as "text" };
  const found = withMetadata ? await kv.getWithMetadata(keys, wanted) : await kv.get(keys, wanted);
  return Response.json(Object.fromEntries<unknown>(found));
}

function numberIn(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  return text === null ? undefined : Number(text);
}

/** A header can hold only ASCII. */
function asciiJson(value: unknown): string {
  return JSON.stringify(value).replaceAll(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** An error that does not come from a node is the request's fault. */
function refusal(thrown: unknown): Response {
  const status = thrown instanceof RequestError ? thrown.status || MISCONFIGURED : BAD_REQUEST;
  // The runtime itself puts method and status before it.
  const reason = String((thrown as Error).message).replace(/^KV \w+ failed: \d+ /, "");
  return new Response(reason, { status, statusText: reason.replaceAll(/[^ -~]/g, "?") });
}
