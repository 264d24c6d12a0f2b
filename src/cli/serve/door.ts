/** The entry point of the client port: the node, or a placeholder until it is open. */
import { CLUSTER_HEADER, STARTING_TAG } from "../../base/cluster-tag.ts";
import { HutchError } from "../../base/errors.ts";
import type { RequestTimeouts } from "../../bun/socket/http-server.ts";
import { problemDocument, problemHeaders, withRedisError } from "../../http/text/problem.ts";
import type { Node } from "../../node.ts";

const EVENT_STREAM = "text/event-stream";
const RETRY_MS = 1000;

export class Door {
  #node: Node | undefined;
  readonly #nodeId: string;
  #state = "is starting";

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /** `install.sh` looks for these words, to tell a node that waits for other machines from one that is stuck. */
  noteMissingSeeds(): void {
    this.#state = "is starting, and waits for its seeds";
  }

  open(node: Node): void {
    this.#node = node;
  }

  fetch(request: Request, server: RequestTimeouts): Response | Promise<Response> {
    return this.#node === undefined
      ? notYet(request, this.#nodeId, this.#state)
      : this.#node.app.fetch(request, server);
  }
}

/** Responds while the process is up but the node is not yet open. */
function notYet(request: Request, nodeId: string, state: string): Response {
  const id = crypto.randomUUID();
  const base = { "Cache-Control": "no-store", "X-Request-Id": id, "X-Node": nodeId };
  // A request without a usable Host has no URL, and is no reason for a line in the log.
  const path = URL.parse(request.url)?.pathname ?? "";
  if (path === "/healthz")
    return new Response("starting\n", { headers: { ...base, [CLUSTER_HEADER]: STARTING_TAG } });
  const thrown = new HutchError("unavailable", `Cannot respond yet: the node ${state}`);
  // Any status but 200 stops an `EventSource` for good, and it reconnects exactly while its node restarts.
  if (path.startsWith("/v1/watch/") && isResumingEventSource(request))
    return new Response(`: ${thrown.message}\nretry: ${RETRY_MS}\n\n`, {
      headers: { ...base, "Content-Type": EVENT_STREAM },
    });
  const problem = problemDocument(thrown, { path, id, bucket: "", key: undefined });
  const { status } = problem;
  const headers = { ...base, ...problemHeaders(thrown, status) };
  return new Response(`${JSON.stringify(withRedisError(problem, thrown))}\n`, { status, headers });
}

function isResumingEventSource({ headers }: Request): boolean {
  return headers.get("Accept") === EVENT_STREAM && headers.has("Last-Event-ID");
}
