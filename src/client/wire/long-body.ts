/** Reads a long response piece by piece, so that its call can tell a slow line from a silent node. */

import { joinBytes } from "../../base/bytes.ts";

/** A body up to this size takes no noticeable time, and its arrival is no progress: it may be a refusal. */
export const SHORT_BODY_BYTES: number = 8 * 1024;

const listeners = new WeakMap<Response, () => void>();

/** Calls `onProgress` while the functions below read the response, if it is long. Returns whether it will. */
export function watchBody(response: Response, onProgress: () => void): boolean {
  const isShort = Number(response.headers.get("Content-Length") ?? Infinity) <= SHORT_BODY_BYTES;
  // The response of an application's `fetch` may have no stream.
  if (isShort || !response.body?.getReader) return false;
  listeners.set(response, onProgress);
  return true;
}

/** @param shortBytes so many bytes are no progress */
export async function readPieces(
  response: Response,
  onPiece: (piece: Uint8Array) => void,
  shortBytes: number = SHORT_BODY_BYTES,
): Promise<void> {
  const reader = response.body!.getReader(); // it is watched, or a batch, which has at least one group
  for (let bytes = 0; ;) {
    const { done, value } = await reader.read();
    if (done) return;
    if ((bytes += value.length) > shortBytes) listeners.get(response)?.();
    onPiece(value);
  }
}

export async function readBytes(response: Response): Promise<Uint8Array> {
  if (!listeners.has(response)) return new Uint8Array(await response.arrayBuffer());
  const pieces: Uint8Array[] = [];
  await readPieces(response, (piece) => pieces.push(piece));
  return joinBytes(pieces);
}

export async function readText(response: Response): Promise<string> {
  return listeners.has(response)
    ? new TextDecoder().decode(await readBytes(response))
    : response.text();
}
