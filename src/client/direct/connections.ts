/**
 * Sends the small requests for one key over keep-alive connections of `node:net`, on Node and Bun. `fetch` takes
 * several times as much CPU time for them (docs/decisions/client-queues.md).
 *
 * A request is left to `fetch` if it needs TLS, has a large body or an unusual header, or if the program may have
 * given `fetch` a proxy or a mock. A connection carries one request at a time, so the call queues bound their number.
 * All clients of a process share the idle ones, which do not keep it alive and are closed after `IDLE_MS`.
 */

import type { Socket } from "node:net";
import { utf8 } from "../../base/bytes.ts";
import { pastProxy } from "../../base/this-machine.ts";
import { socketOf } from "../node-url.ts";
import type { SendSmall } from "../platform.ts";
import { ResponseParser } from "./response-parser.ts";
import { IDLE_MS, type Runtime } from "../runtime.ts";

/** A node may refuse a longer body before its end, and this sender does not read while it writes. */
const BODY_LENGTH_MAX = 64 * 1024;
const HEADER_LINE = /^[\w-]+: [ -~]*$/;
/** The source text of the runtime's own `fetch`. */
const OWN_FETCH = /^function fetch\(.*(?:native code|undici)/s;
/** One more address clears the table of addresses. Its idle connections are still closed in time. */
const ORIGINS_MAX = 4096;
const DISPATCHER = Symbol.for("undici.globalDispatcher.1");

interface Connection {
  readonly socket: Socket;
  readonly parser: ResponseParser;
  idleSinceMs: number;
}

/** One address of a node. */
interface Origin {
  readonly address: { readonly path: string } | { readonly host: string; readonly port: number };
  readonly host: string;
  /** The path under which a proxy serves the node. */
  readonly prefix: string;
  /** The last one was used most recently. */
  readonly idle: Connection[];
  isSwept?: boolean;
}

const origins = new Map<string, Origin | undefined>();

export function smallSend(runtime: Runtime): SendSmall {
  const ownFetch = OWN_FETCH.test(String(fetch)) && !("mock" in fetch) ? fetch : undefined;
  return (url, target, { method = "GET", headers, body }, onBegin) => {
    if (origins.size > ORIGINS_MAX) origins.clear();
    if (!origins.has(url)) origins.set(url, originOf(runtime, url));
    const origin = origins.get(url);
    const dispatcher: object | undefined = Reflect.get(globalThis, DISPATCHER);
    const isPlain = fetch === ownFetch && (dispatcher?.constructor.name ?? "Agent") === "Agent";
    if (origin === undefined || !isPlain) return undefined;
    let head = `${method} ${origin.prefix}${target} HTTP/1.1\r\nHost: ${origin.host}\r\n`;
    // `requestInit` makes the headers and the body.
    const fields = headers as Record<string, string>;
    const content = body as Uint8Array | string | undefined;
    for (const name in fields) {
      const line = `${name}: ${fields[name]}`;
      if (!HEADER_LINE.test(line)) return undefined;
      head += `${line}\r\n`;
    }
    if (content === undefined)
      return exchange(runtime, origin, url, method, [`${head}\r\n`], onBegin);
    // `fetch` gives a string without a type one of its own.
    if (content.length > BODY_LENGTH_MAX || !fields["Content-Type"]) return undefined;
    const bytes = typeof content === "string" ? utf8(content) : content.slice();
    const pieces = [`${head}Content-Length: ${bytes.length}\r\n\r\n`, bytes];
    return exchange(runtime, origin, url, method, pieces, onBegin);
  };
}

function originOf({ env }: Runtime, url: string): Origin | undefined {
  const socket = socketOf(url);
  if (socket !== undefined)
    return { address: { path: socket.path }, host: "localhost", prefix: "", idle: [] };
  const { protocol, host, hostname, port, pathname } = new URL(url);
  const hasProxy = Object.keys(env).some((name) => /^(?:http|all)_proxy$/i.test(name));
  if (protocol !== "http:" || (hasProxy && pastProxy(url).proxy !== false)) return undefined;
  const address = { host: hostname.replace(/[[\]]/g, ""), port: Number(port || 80) };
  return { address, host, prefix: pathname.replace(/\/$/, ""), idle: [] };
}

function exchange(
  runtime: Runtime,
  origin: Origin,
  url: string,
  method: string,
  pieces: readonly (string | Uint8Array)[],
  onBegin: (cancel: () => void) => void,
): Promise<Response> {
  const connection = take(runtime, origin);
  const { socket, parser } = connection;
  let isOver = false;
  onBegin(() => isOver || socket.destroy());
  socket.cork();
  for (const piece of pieces) socket.write(piece);
  socket.uncork();
  return parser.next(method, url, (isReusable) => {
    isOver = true;
    connection.idleSinceMs = performance.now();
    if (!isReusable) return void socket.destroy();
    socket.unref();
    origin.idle.push(connection);
    if (!origin.isSwept) sweep(origin);
  });
}

/** Closes the connections that have been idle for too long, and returns for as long as others are idle. */
function sweep(origin: Origin): void {
  const { idle } = origin;
  const oldestMs = performance.now() - IDLE_MS;
  while (idle.length > 0 && idle[0]!.idleSinceMs <= oldestMs) idle.shift()!.socket.destroy();
  origin.isSwept = idle.length > 0;
  // The timers of jsdom are numbers.
  if (origin.isSwept) setTimeout(() => sweep(origin), IDLE_MS).unref?.();
}

function take(runtime: Runtime, { address, idle }: Origin): Connection {
  for (let reused; (reused = idle.pop()); reused.socket.destroy())
    if (reused.socket.writable && performance.now() - reused.idleSinceMs < IDLE_MS) {
      reused.socket.ref();
      return reused;
    }
  const socket = runtime.getBuiltinModule("node:net").connect({ ...address, noDelay: true });
  const parser = new ResponseParser(runtime);
  socket.on("data", (piece: Buffer) => parser.push(piece) || socket.destroy());
  socket.on("error", (error) => parser.end(error));
  socket.on("close", () => parser.end());
  return { socket, parser, idleSinceMs: 0 };
}
