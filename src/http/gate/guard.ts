/**
 * The checks before every handler. They are cheap, because every request passes them.
 *
 * 1. A URL that is not absolute had no usable Host: 400; so is a request with several.
 * 2. The host must be one that this node serves: 421, but for health checks, which come under any
 *    name and none. Without this a page of a foreign site could rebind its own name to a loopback
 *    address and talk to us from a browser.
 * 3. A request that changes something and says which page sent it (`Origin`) must come from a page
 *    of ours: 403.
 * 4. `GET` with a chunked body: 400, because it is never intended and parsers disagree about it. So
 *    is a `DELETE`, once a byte of that body arrives (`request/body-reader.ts`).
 */
import { HutchError } from "../../base/errors.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import { unwanted } from "../request/body-reader.ts";
import type { RequestContext } from "../request/request-context.ts";

/** Hosts under which a wildcard bind is asked for cannot be listed; addresses cannot be rebound, so they may pass. */
const WILDCARD_HOSTS: readonly string[] = ["0.0.0.0", "[::]", "::"];
const HEALTH = /^(?:https?:\/\/[^/]*)?\/(?:healthz|readyz)(?:\?|$)/;
const ADDRESS = /^(?:[0-9]{1,3}(?:\.[0-9]{1,3}){3}|\[[0-9a-f:.]+\])$/;

export class Guard {
  readonly #hosts: ReadonlySet<string>;
  readonly #origins: ReadonlySet<string>;
  readonly #allowsAddresses: boolean;
  readonly #memory: MemoryPressure | undefined;
  /** The origin of the last admitted URL. Usually the next one has the same. */
  #lastAllowed = "";

  /**
   * @param hosts names without port, besides the loopback ones: the bound host and configured names
   * @param origins such as `https://admin.example`, besides the node's own
   */
  constructor(hosts: readonly string[], origins: readonly string[], memory?: MemoryPressure) {
    this.#hosts = new Set(hosts.map(asInUrl));
    this.#origins = new Set(origins);
    this.#memory = memory;
    this.#allowsAddresses = hosts.some((host) => WILDCARD_HOSTS.includes(host));
  }

  /** Throws if the request is refused. */
  admit(exchange: RequestContext): void {
    if (exchange.pathStart < 0) {
      if (isHealthCheck(exchange)) return;
      throw new HutchError("bad-request", "Cannot read the request: it has no usable Host header");
    }
    // The runtime joins repeated headers.
    if (exchange.head.host.includes(","))
      throw new HutchError("bad-request", "Cannot read the request: it has several Host headers");
    const isKnown =
      exchange.pathStart === this.#lastAllowed.length && exchange.url.startsWith(this.#lastAllowed);
    if (!isKnown && !isHealthCheck(exchange))
      this.#admitHost(exchange.url.slice(0, exchange.pathStart));
    const { method } = exchange;
    if (method === "GET" || method === "HEAD") return refuseChunks(exchange);
    this.#admitOrigin(exchange);
    if (this.#memory?.isOver === true && method !== "DELETE") throw nearTheEnd();
  }

  #admitHost(origin: string): void {
    const host = hostOf(origin);
    if (!this.#isOurs(host)) {
      throw new HutchError(
        "wrong-cluster",
        `Cannot serve host "${host.slice(0, 64)}": this node does not have that name; add it to host-names`,
      );
    }
    this.#lastAllowed = origin;
  }

  #isOurs(host: string): boolean {
    if (host === "localhost" || host.endsWith(".localhost")) return true;
    if (host === "[::1]" || /^127\.[0-9]+\.[0-9]+\.[0-9]+$/.test(host)) return true;
    return this.#hosts.has(host) || (this.#allowsAddresses && ADDRESS.test(host));
  }

  #admitOrigin(exchange: RequestContext): void {
    const { origin } = exchange.head;
    // `admit` has seen to it that the last allowed one is this request's own.
    if (origin === null || origin === this.#lastAllowed || this.#origins.has(origin)) return;
    throw new HutchError(
      "forbidden",
      `Cannot change anything for a page of "${origin.slice(0, 64)}"; use the node's own origin, ` +
        "or one listed in allowed-origins",
    );
  }
}

/**
 * A health checker knows the node's address: a load balancer, a container's neighbour. HTTP/1.0 has
 * no Host, and then the URL is the path.
 */
function isHealthCheck({ url, request: { method } }: RequestContext): boolean {
  return (method === "GET" || method === "HEAD") && HEALTH.test(url);
}

/** Formats a host as in a URL: IPv6 in brackets and in its canonical form. */
function asInUrl(host: string): string {
  const bare = host.toLowerCase().replace(/^\[(.*)\]$/, "$1");
  if (!bare.includes(":")) return bare;
  return URL.parse(`http://[${bare}]`)?.hostname ?? bare;
}

/** `http://[::1]:7001` gives `[::1]`. */
function hostOf(origin: string): string {
  const authority = origin.slice(origin.indexOf("//") + 2);
  return authority.replace(/:[0-9]*$/, "").toLowerCase();
}

function nearTheEnd(): HutchError {
  return new HutchError("overloaded", "Cannot take a body: the node is near its memory limit");
}

function refuseChunks(exchange: RequestContext): void {
  if (exchange.head.isChunked) throw unwanted(exchange);
}
