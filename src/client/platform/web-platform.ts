/**
 * The platform APIs that browsers, Workers, Deno, Node and Bun share. The client reaches others
 * only through `runtime.ts`.
 */

import { utf8 } from "../../base/bytes.ts";
import { pastProxy } from "../../base/machine/this-machine.ts";
import { isEdgeRuntime, outsideRender, pastNextCache } from "./next-render.ts";
import type { FetchLimit, Platform } from "./platform.ts";

/** An idempotency key has 128 random bits. */
const KEY_WORDS = 4;
/** Later warnings are dropped. */
const WARNINGS_MAX = 16;

/**
 * Workers drop the fetches and timers of a request that has ended. Another request must therefore not wait for such a
 * call, neither for its result nor for its slot in a queue.
 */
export const IS_WORKERD: boolean = "WebSocketPair" in globalThis;

const IS_BUN = (globalThis as ServerWorld).process?.versions?.bun !== undefined;

export const webPlatform: Platform & {
  readonly wallMs: () => number;
  readonly randomBytes: (count: number) => Uint8Array;
} = {
  // Called without a receiver: some runtimes refuse `fetch` as a method of another object.
  send: (url, request) =>
    fetch(url, { ...request, ...pastProxy(url), ...pastNextCache(request, newIdempotencyKey) }),
  sendWhole: isBrowser() ? sendAndTell : undefined,
  mayResend,
  preventResend: IS_BUN ? streamBody : undefined,
  fetchLimit: fetchLimitOf(),
  atEndOfTurn: IS_WORKERD ? undefined : endOfTurn(),
  warn,
  nowMs: () => performance.now(),
  wallMs: () => outsideRender(Date.now),
  random: () => outsideRender(Math.random),
  randomBytes: (count) => outsideRender(() => crypto.getRandomValues(new Uint8Array(count))),
  alarm: (ms, ring) => {
    const timer = setTimeout(ring, ms);
    return () => clearTimeout(timer);
  },
  newIdempotencyKey,
};

/** Deno repeats every method, Bun the idempotent ones, and Node none. The errors of the others prove nothing anyway. */
function mayResend({ method, keepalive, body }: RequestInit): boolean {
  if ("Deno" in globalThis) return true;
  const isIdempotent = method === "PUT" || method === "DELETE";
  return IS_BUN && isIdempotent && keepalive !== false && !(body instanceof ReadableStream);
}

/**
 * Bun resends no streamed body. It closes a connection whose response precedes the end of the stream, so the node must
 * have something to wait for: a DELETE gets a body without options, and an empty value is sent in chunks.
 */
function streamBody(request: RequestInit): void {
  const headers = request.headers as Record<string, string>; // of `requestInit`
  const given = request.body as Uint8Array | string | undefined; // likewise
  if (typeof given === "string") headers["Content-Type"] ??= "text/plain;charset=utf-8";
  const body = given?.length ? given : request.method === "DELETE" ? "{}" : "";
  const bytes = typeof body === "string" ? utf8(body) : body;
  if (bytes.length > 0) headers["Content-Length"] = `${bytes.length}`;
  // Only a direct stream hands over its bytes and its end together.
  const source: object = {
    type: "direct",
    pull(sink: { write(bytes: Uint8Array): unknown; end(): unknown }): void {
      sink.write(bytes);
      sink.end();
    },
  };
  Object.assign(request, { body: new ReadableStream(source), duplex: "half" });
}

function fetchLimitOf(): FetchLimit | undefined {
  if (isBrowser()) return { count: 6, name: "HTTP/1.1", isPerNode: true };
  if (!IS_BUN) return undefined;
  const runtime = (globalThis as ServerWorld).process!; // Bun has it
  const name = "BUN_CONFIG_MAX_HTTP_REQUESTS";
  return { count: Number(runtime.env[name]) || 256, name, isPerNode: false };
}

/** Browsers delay timers, so they coalesce only the calls that begin together. The fake timers of tests come later. */
function endOfTurn(): (run: () => void) => void {
  const { setImmediate: schedule = queueMicrotask } = globalThis as ServerWorld;
  return (run) => void (isEdgeRuntime() ? queueMicrotask : schedule)(run);
}

const warnings = new Set<string>();

function warn(message: string): void {
  if (warnings.has(message) || warnings.size >= WARNINGS_MAX) return;
  warnings.add(message);
  console.warn(`hutch: ${message}`);
}

/** All runtimes other than browsers report another name, or none. */
function isBrowser(): boolean {
  const { navigator, XMLHttpRequest } = globalThis as unknown as Partial<BrowserWorld>;
  return XMLHttpRequest !== undefined && navigator?.userAgent.startsWith("Mozilla") === true;
}

/** The APIs of Node and Bun that this file uses where they exist. */
interface ServerWorld {
  readonly process?: {
    readonly env: Readonly<Record<string, string | undefined>>;
    readonly versions?: { readonly bun?: string };
  };
  readonly setImmediate?: (run: () => void) => unknown;
}

/** The browser APIs that this file needs and other runtimes lack. */
interface BrowserWorld {
  readonly navigator: { readonly userAgent: string };
  readonly XMLHttpRequest: new () => BrowserRequest;
}

interface BrowserRequest {
  readonly status: number;
  readonly response: string;
  readonly upload: { onprogress: (event: { readonly loaded: number }) => void };
  onload: () => void;
  onerror: () => void;
  open(method: string, url: string): void;
  setRequestHeader(name: string, value: string): void;
  getAllResponseHeaders(): string;
  send(body: unknown): void;
  abort(): void;
}

/** `fetch` does not report upload progress. */
function sendAndTell(
  url: string,
  { method = "PUT", headers, body, signal }: RequestInit,
  onSent: (bytes: number) => void,
): Promise<Response> {
  const request = new (globalThis as unknown as BrowserWorld).XMLHttpRequest();
  onSent(0);
  const answered = new Promise<void>((resolve, reject) => {
    request.open(method, url);
    // Made by `requestInit`.
    for (const [name, value] of Object.entries(headers as Readonly<Record<string, string>>))
      request.setRequestHeader(name, value);
    request.upload.onprogress = ({ loaded }) => onSent(loaded);
    request.onload = resolve;
    request.onerror = () => reject(new TypeError("the connection failed"));
    signal?.addEventListener("abort", () => {
      request.abort();
      reject(signal.reason);
    });
    request.send(body);
  });
  return answered.then(() => answerOf(request));
}

function answerOf(request: BrowserRequest): Response {
  const { status, response } = request;
  const headers = new Headers();
  for (const [, name, value] of request.getAllResponseHeaders().matchAll(/^([\w-]+): *(.*)$/gm))
    headers.append(name!, value!);
  return new Response(status === 204 ? null : response, { status, headers });
}

/** `randomUUID` is not there on pages without TLS. */
function newIdempotencyKey(): string {
  return outsideRender(() => crypto.getRandomValues(new Uint32Array(KEY_WORDS))).join("_");
}
