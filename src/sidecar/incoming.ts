/** One request of a caller: its head, and the key that its path names. */
import { bucketNameMistake } from "../base/bucket-name.ts";
import { base64url, fromBase64url, utf8Text } from "../base/bytes.ts";
import { percentText } from "../base/encoding/percent-text.ts";
import { HutchError, attempt } from "../base/errors.ts";
import { parseDurationMs } from "../base/text/spellings.ts";
import { PATIENCE_SECONDS } from "../http/request/large-answers.ts";
import { type HttpServer, RequestContext } from "../http/request/request-context.ts";
import { Query } from "../http/text/query.ts";
import { Timing } from "./timing.ts";

const KEY_PATH = /^\/v1\/(kv|touch)(64)?\/([^/]+)\/(.+)$/s;
/** More than a node takes. */
const PARAMETERS_MAX = 64;
/** These concern only the caller's connection, or the sidecar sets them for each attempt. */
const OWN_HEADERS: ReadonlySet<string> = new Set([
  ...["host", "connection", "keep-alive", "transfer-encoding", "te", "trailer", "upgrade"],
  ...["http2-settings", "expect", "proxy-authorization", "proxy-connection", "content-length"],
  ...["origin", "x-attempt", "x-timeout"],
]);

export interface NamedKey {
  readonly bucket: string;
  /** `undefined` unless the key is UTF-8. */
  readonly text: string | undefined;
  /** The same for all spellings of a key. */
  readonly place: string;
  readonly isTouch: boolean;
}

export class Incoming extends RequestContext {
  /** `undefined` on the other routes, and for a bucket or key that a node will refuse. */
  readonly named: NamedKey | undefined;
  readonly timing: Timing = new Timing();
  #isPatient = false;

  constructor(request: Request, server: Partial<HttpServer> | undefined) {
    super("", request, server);
    this.named = namedKeyOf(this.path);
  }

  get isRead(): boolean {
    return this.method === "GET" || this.method === "HEAD";
  }

  get isWatch(): boolean {
    return this.path.startsWith("/v1/watch/");
  }

  /** A health check may come without a `Host`, and its URL then begins with the path. */
  override get path(): string {
    return this.url.slice(Math.max(this.pathStart, 0), this.pathEnd);
  }

  /**
   * The path and the query, which `fetch` sends as they are. It would merge the slashes at their start, and cut them at
   * a `#`, which a node takes for a part of the query.
   */
  get target(): string {
    const target = this.url.slice(Math.max(this.pathStart, 0));
    if (target.startsWith("//"))
      throw new HutchError(
        "no-such-route",
        `Cannot find "${this.path.slice(0, 64)}": no such route; begin the path with one slash`,
      );
    if (this.url[this.pathEnd] === "#")
      throw new HutchError("bad-key-encoding", 'Cannot read the key: "#" is not percent-encoded');
    return this.hasQuery ? target.replaceAll("#", "%23") : target;
  }

  /** `undefined` also for a query that a node will refuse. */
  get query(): Query | undefined {
    if (!this.hasQuery) return undefined;
    return attempt(HutchError, () => Query.parse(this.url.slice(this.pathEnd + 1), PARAMETERS_MAX));
  }

  /** The first value of a query parameter. */
  parameter(name: string): string | undefined {
    const found = this.query?.entries().find(([given]) => given === name);
    return found && (found[1] ?? "");
  }

  get hasIdempotencyKey(): boolean {
    return (this.head.idempotencyKey ?? this.parameter("idempotency-key")) !== undefined;
  }

  get timeout(): string | undefined {
    return this.head.timeout ?? this.parameter("timeout");
  }

  /** `undefined` without a timeout, and for one that a node will refuse. */
  get timeoutMs(): number | undefined {
    const { timeout } = this;
    return (timeout !== undefined && parseDurationMs(timeout)) || undefined;
  }

  /** The headers for the node. */
  passedHeaders(): Record<string, string> {
    const headers: Record<string, string> = {};
    this.request.headers.forEach((value, name) => {
      // The transport looks for the token under this spelling.
      if (name === "authorization") headers["Authorization"] = value;
      else if (!OWN_HEADERS.has(name)) headers[name] = value;
    });
    // The sidecar reads the results of a batch, so a proxy must not compress them.
    if (!this.named && this.path === "/v1/batch") delete headers["accept-encoding"];
    return headers;
  }

  /** Keeps the caller's connection open for as long as `work` takes, which has to notice a silent node by itself. */
  async patiently<Result>(work: Promise<Result>): Promise<Result> {
    this.allowSilence(0);
    this.#isPatient = true;
    try {
      return await work;
    } finally {
      this.#isPatient = false;
      this.allowSilence(PATIENCE_SECONDS);
    }
  }

  override allowSilence(seconds: number): void {
    if (!this.#isPatient) super.allowSilence(seconds);
  }

  /** Only the nodes check tokens. */
  requireAllowed(): void {}
}

export function namedKeyOf(path: string): NamedKey | undefined {
  const match = KEY_PATH.exec(path);
  if (match === null) return undefined;
  const [bucket, raw] = [decoded(match[3]!), match[4]!]; // both groups are mandatory
  if (bucket === undefined || bucketNameMistake(bucket) !== "") return undefined;
  const isTouch = match[1] === "touch";
  const bytes = match[2] === undefined ? undefined : fromBase64url(raw);
  const text = match[2] === undefined ? decoded(raw) : bytes && utf8Text(bytes);
  if (text !== undefined) return { bucket, text, place: `${bucket}/${text}`, isTouch };
  return bytes && { bucket, text, place: `${bucket}:${base64url(bytes)}`, isTouch };
}

export function decoded(raw: string): string | undefined {
  return raw.includes("%") ? percentText(raw) : raw;
}
