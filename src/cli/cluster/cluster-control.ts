/**
 * How another process talks to a `hutch cluster` that runs in the foreground: a socket in its data
 * directory, which only its owner can reach. Commands and progress messages are lines of JSON over
 * HTTP.
 */

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type ErrorCode, HutchError, messageOf } from "../../base/errors.ts";
import { eachLine } from "../console/lines.ts";

const SOCKET = "cluster.sock";
/** The system limits the path of a socket to 108 bytes, including the final zero. */
const PATH_BYTES_MAX = 107;
const ORDER_BYTES_MAX = 1024;
const LAST_RESPONSE_MS_MAX = 1000;
/** Removes all permissions of group and others, and the owner's execute permission. */
const UMASK = 0o177;

/**
 * Scales to a number of nodes, or kills or restarts a node. With several clusters, it can also
 * partition one from the others until the network is healed.
 */
export type ClusterOrder =
  | { readonly nodes: number }
  | { readonly kill: string }
  | { readonly start: string }
  | { readonly cut: string }
  | { readonly mend: true };

type ControlLine =
  | { readonly note: string }
  | { readonly done: true }
  | { readonly error: { readonly code: ErrorCode; readonly message: string } };

type Handler = (order: ClusterOrder, tell: (note: string) => void) => Promise<void>;

/**
 * Listens until it is closed. Its process holds the locks of the nodes' directories. `undefined` where the path of the
 * directory is too long for a socket.
 */
export function serveControl(dataDir: string, handle: Handler): { close(): void } | undefined {
  const path = join(dataDir, SOCKET);
  if (Buffer.byteLength(path) > PATH_BYTES_MAX) return undefined;
  // The socket is stale: otherwise the nodes of its process would still hold the locks of their
  // directories.
  rmSync(path, { force: true });
  const server = listenPrivately(path, handle);
  return {
    close(): void {
      // An order may have ended the cluster, and still needs its response.
      void server.stop();
      setTimeout(() => void server.stop(true), LAST_RESPONSE_MS_MAX).unref();
      rmSync(path, { force: true });
    },
  };
}

/** Others may be able to enter the directory, so the socket is private from its creation. */
function listenPrivately(path: string, handle: Handler): Bun.Server<undefined> {
  const umask = process.umask(UMASK);
  try {
    return Bun.serve({
      unix: path,
      maxRequestBodySize: ORDER_BYTES_MAX,
      // A handover may run for minutes without any output.
      idleTimeout: 0 as never, // the types do not know it where a path is the address
      async fetch(request) {
        const wanted = (await request.json()) as ClusterOrder; // of the same program
        return new Response(answers(wanted, handle));
      },
    });
  } finally {
    process.umask(umask);
  }
}

function answers(order: ClusterOrder, handle: Handler): ReadableStream<string> {
  return new ReadableStream<string>({
    async start(controller) {
      let isOpen = true;
      const say = (line: ControlLine): void => {
        try {
          if (isOpen) controller.enqueue(`${JSON.stringify(line)}\n`);
        } catch {
          // The client has disconnected, but the work continues.
          isOpen = false;
        }
      };
      try {
        await handle(order, (note) => say({ note }));
        say({ done: true });
      } catch (error) {
        const code = error instanceof HutchError ? error.code : "internal";
        say({ error: { code, message: messageOf(error) } });
      }
      if (isOpen) controller.close();
    },
  });
}

/** Sends a command to the cluster that runs on `dataDir`, and rethrows its error. */
export async function order(
  dataDir: string,
  wanted: ClusterOrder,
  onNote: (note: string) => void,
): Promise<void> {
  const path = join(dataDir, SOCKET);
  const notRunning = new HutchError(
    "unavailable",
    `Cannot do that: no \`hutch cluster\` runs with its data in "${dataDir}"; start one, or name its --data-dir`,
  );
  if (!existsSync(path)) throw notRunning;
  let response: Response;
  try {
    response = await fetch("http://cluster/order", {
      unix: path,
      method: "POST",
      body: JSON.stringify(wanted),
    });
  } catch {
    throw notRunning;
  }
  let end: ControlLine | undefined;
  let cause: unknown;
  await eachLine(response.body!, (text) => {
    const line = JSON.parse(text) as ControlLine;
    if ("note" in line) onNote(line.note);
    else end = line;
  }).catch((error: unknown) => (cause = error));
  if (end === undefined)
    throw new HutchError("unavailable", "Cannot say how it went: the cluster has ended", { cause });
  if ("error" in end) throw new HutchError(end.error.code, end.error.message);
}
