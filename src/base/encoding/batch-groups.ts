/**
 * A batch of HTTP requests for single keys, and its responses (docs/internals/decisions/interfaces.md). Both bodies
 * consist of groups. A request has one, and a response has one for each set of items that ended together.
 *
 *   group = a JSON array of heads, on one line | the bodies of these heads, without separators
 *
 *   [{"method":"PUT","path":"/v1/kv/b/k","headers":{"X-TTL":"60"},"bytes":5}]\nhello
 *   [{"index":0,"status":204,"headers":{"etag":"…"},"bytes":0}]\n
 */
import { joinBytes, utf8, utf8Text } from "../bytes.ts";

export const BATCH_TYPE = "application/vnd.hutch.batch";
/** The response header with which a node announces these batches, and its value. */
export const BATCH_HEADER = "X-Batch";
export const BATCH_VERSION = "1";
/** The milliseconds after which the client gives up an item without `X-Timeout`. It has no connection to close. */
export const PATIENCE_HEADER: string = "X-Patience";
export const BATCH_ITEMS_MAX = 64;
export const BATCH_BYTES_MAX: number = 256 * 1024;
/** The status of an item that has to be sent as a request of its own. A write with it has had no effect. */
export const SEND_ALONE = 0;

const LINE_FEED = 10;

export interface ItemHead {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** It runs only after the item before it has succeeded. With `context`, it gets that response's causal context. */
  readonly after?: "success" | "context" | undefined;
  readonly bytes: number;
}

export interface ResultHead {
  readonly index: number;
  readonly status: number;
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly bytes: number;
}

export interface Group<Head> {
  readonly heads: readonly Head[];
  readonly bodies: readonly Uint8Array[];
}

export function encodeGroup({ heads, bodies }: Group<ItemHead | ResultHead>): Uint8Array {
  return joinBytes([utf8(`${JSON.stringify(heads)}\n`), ...bodies]);
}

/**
 * Returns the first group and the bytes after it, or `undefined` if it is incomplete. The bodies are views. The
 * heads are not checked, and an invalid `bytes` counts as some length.
 *
 * @throws SyntaxError or TypeError if the bytes begin with no array of heads
 */
export function decodeGroup(
  bytes: Uint8Array,
): (Group<unknown> & { readonly rest: Uint8Array }) | undefined {
  let at = bytes.indexOf(LINE_FEED) + 1;
  if (at === 0) return undefined;
  const heads: Pick<ItemHead, "bytes">[] = JSON.parse(utf8Text(bytes.subarray(0, at)) ?? "");
  const bodies = heads.map((head) => bytes.subarray(at, (at += head.bytes >>> 0)));
  return at > bytes.length ? undefined : { heads, bodies, rest: bytes.subarray(at) };
}
