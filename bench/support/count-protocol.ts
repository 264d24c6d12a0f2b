/** Requests that count: `{"increment":1}` for one key after the other. Reads are those of `src/load/protocol.ts`. */
import { hutchProtocol, KEY_TEXT, patchKey, type Protocol } from "../../src/load/protocol.ts";

const BODY = '{"increment":1}';
const KEY_HEADER = "Idempotency-Key: ";
/** Shared by all loads of a process, because a key that comes again would be a replay. */
let count = 0;

/** @param isKeyed each request has an `Idempotency-Key` of its own, as those of the client have */
export function countProtocol(bucket: string, isKeyed = false): Protocol {
  const keyLine = isKeyed ? `${KEY_HEADER}${KEY_TEXT}\r\n` : "";
  const start = `PATCH /v1/kv/${bucket}/`;
  const head = `${start}${KEY_TEXT} HTTP/1.1\r\nHost: 127.0.0.1\r\n${keyLine}Content-Length: ${BODY.length}\r\n\r\n`;
  const patch = Buffer.from(head + BODY);
  const keyAt = head.indexOf(KEY_HEADER) + KEY_HEADER.length;
  return {
    ...hutchProtocol(bucket, KEY_TEXT.length),
    write(key) {
      patchKey(patch, start.length, key);
      if (isKeyed) patchKey(patch, keyAt, count++);
      return patch;
    },
  };
}
