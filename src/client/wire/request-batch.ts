/** Requests for single keys as the items of one request, and their responses (`base/encoding/batch-groups.ts`). */

import {
  BATCH_BYTES_MAX,
  BATCH_ITEMS_MAX,
  BATCH_TYPE,
  type ItemHead,
  type ResultHead,
  SEND_ALONE,
  decodeGroup,
} from "../../base/encoding/batch-groups.ts";
import { EMPTY_BYTES, joinBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { readPieces } from "./long-body.ts";
import { type HeaderFields, type WireRequest, isOutgoing } from "./wire.ts";

/** A larger request gains little from a batch. One with a larger head may be refused alone, so it stays alone. */
const BODY_BYTES_MAX = 32 * 1024;
const HEAD_CHARACTERS_MAX = 4096;
/** The refusals of a whole batch take less. */
const SHORT_RESULTS_BYTES = BATCH_ITEMS_MAX * 1024;

export interface BatchItem {
  /** An `ItemHead` as JSON. */
  readonly head: string;
  readonly body: Uint8Array;
}

/** Returns `undefined` for a request that has to go alone. */
export function batchItem(
  { method, path, body = EMPTY_BYTES }: WireRequest,
  headers: HeaderFields,
  after?: ItemHead["after"],
): BatchItem | undefined {
  if (isOutgoing(body) || body.length > BODY_BYTES_MAX) return undefined;
  // Each runtime gives a text without a type its own.
  if (typeof body === "string" && !headers["Content-Type"]) return undefined;
  const bytes = typeof body === "string" ? utf8(body) : body;
  const head = JSON.stringify({ method, path, headers, after, bytes: bytes.length });
  return head.length > HEAD_CHARACTERS_MAX ? undefined : { head, body: bytes };
}

/** Returns a function that counts an item, and tells whether it still fits into one batch. The first always does. */
export function batchSpace(): (item: BatchItem) => boolean {
  let [count, bytes] = [0, 0];
  // A character of a head takes at most two bytes. Most take one, which leaves room for the separators.
  return ({ head, body }) =>
    ++count <= BATCH_ITEMS_MAX && (bytes += body.length + 2 * head.length) <= BATCH_BYTES_MAX;
}

export function batchRequest(items: readonly BatchItem[]): WireRequest {
  const heads = utf8(`[${items.map(({ head }) => head).join()}]\n`);
  const body = joinBytes([heads, ...items.map((item) => item.body)]);
  return { method: "POST", path: "/v1/batch", headers: { "Content-Type": BATCH_TYPE }, body };
}

/** @param onResult gets each response as it arrives; `undefined` says that the item has to be sent alone */
export function readResults(
  batch: Response,
  onResult: (index: number, response: Response | undefined) => void,
): Promise<void> {
  const { url } = batch;
  let rest: Uint8Array = EMPTY_BYTES;
  const onPiece = (piece: Uint8Array): void => {
    rest = rest.length > 0 ? joinBytes([rest, piece]) : piece;
    for (let group; (group = decodeGroup(rest)); rest = group.rest)
      // The heads come from a node.
      for (const [at, { index, status, headers }] of (group.heads as ResultHead[]).entries()) {
        const fields = new ItemHeaders(Object(headers));
        const response = itemResponse({ url, status, headers: fields }, group.bodies[at]!);
        onResult(index, status === SEND_ALONE ? undefined : response);
      }
  };
  return readPieces(batch, onPiece, SHORT_RESULTS_BYTES);
}

/** Has the parts of `Response` that the readers of single keys use. A real one would cost Node more than the call. */
export function itemResponse(
  { url, status, headers }: Pick<Response, "url" | "status"> & { readonly headers: object },
  body: Uint8Array,
): Response {
  return {
    url,
    status,
    headers,
    ok: status < 300,
    arrayBuffer: async () => new Uint8Array(body).buffer,
    text: async () => utf8Text(body) ?? "",
  } as Response;
}

/** Has the parts of `Headers` that those readers use. */
export class ItemHeaders {
  /** Names are in lower case. */
  declare readonly fields: ResultHead["headers"];

  constructor(fields: ResultHead["headers"]) {
    this.fields = fields;
  }

  get(name: string): string | null {
    return this.fields[name.toLowerCase()] ?? null;
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }

  forEach(visit: (value: string, name: string) => void): void {
    for (const [name, value] of Object.entries(this.fields)) visit(value, name);
  }
}
