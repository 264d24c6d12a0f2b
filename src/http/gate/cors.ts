/**
 * CORS for the origins that the operator allows (Fetch standard, "CORS protocol"). Preflight
 * requests are served, and every response says that the page may read it and that it varies by
 * origin. Without such origins none of this runs.
 *
 * No cookies are used, so credentials are never allowed: a page has to bring its token itself.
 */

/**
 * No page of another site may embed a response as a script, style or image, which browsers load
 * without a preflight.
 */
export const RESOURCE_POLICY = "same-site";

const POLICY = "Cross-Origin-Resource-Policy";
const METHODS = "GET, HEAD, PUT, POST, PATCH, DELETE";
/** Browsers may cache a preflight response for this long. */
const KEPT_SECONDS = 600;

export class Cors {
  readonly #origins: ReadonlySet<string>;

  constructor(origins: readonly string[]) {
    this.#origins = new Set(origins);
  }

  /** Returns the response from `answer`, with the headers that let an allowed origin read it. */
  around(
    request: Request,
    answer: () => Response | Promise<Response>,
  ): Response | Promise<Response> {
    const given = request.headers.get("origin");
    const origin = given !== null && this.#origins.has(given) ? given : undefined;
    if (origin !== undefined && request.method === "OPTIONS") return mayAsk(request, origin);
    const response = answer();
    return response instanceof Promise
      ? response.then((settled) => dependent(settled, origin))
      : dependent(response, origin);
  }
}

function mayAsk(request: Request, origin: string): Response {
  const wanted = request.headers.get("access-control-request-headers");
  return new Response(null, {
    status: 204,
    headers: {
      "Access-Control-Allow-Origin": origin,
      "Access-Control-Allow-Methods": METHODS,
      // Any header may be sent: each header is checked where it is read.
      ...(wanted === null ? {} : { "Access-Control-Allow-Headers": wanted }),
      "Access-Control-Max-Age": String(KEPT_SECONDS),
      "Cache-Control": "no-store",
      Vary: "Origin, Access-Control-Request-Headers",
    },
  });
}

/** @param origin the origin that may read the response */
function dependent(response: Response, origin: string | undefined): Response {
  const { headers } = response;
  if (origin !== undefined) {
    const names = [...headers.keys()];
    headers.set("Access-Control-Allow-Origin", origin);
    headers.set("Access-Control-Expose-Headers", names.join(", "));
  }
  headers.append("Vary", "Origin");
  // Same-origin content stays restricted: the dashboard, and content that a browser would run or
  // show. An allowed page requests that with its Origin.
  if (headers.get(POLICY) === RESOURCE_POLICY) headers.set(POLICY, "cross-origin");
  return response;
}
