/** PUTs that each have an `Idempotency-Key` of their own. */
import { KEY_TEXT, type Protocol, hutchProtocol, patchKey } from "../../src/load/protocol.ts";

/** Shared by all loads of a process, because a key that comes again would be a replay. */
let count = 0;

/**
 * @param headers further ones, as `Name: value`
 * @param keyLength of the `Idempotency-Key`
 */
export function idempotentProtocol(
  bucket: string,
  valueBytes: number,
  headers: readonly string[] = [],
  keyLength = KEY_TEXT.length,
): Protocol {
  const header = "Idempotency-Key: ";
  const plain = hutchProtocol(bucket, valueBytes, [
    header + KEY_TEXT.padEnd(keyLength, "0"),
    ...headers,
  ]);
  const headerAt = plain.write(0).indexOf(header) + header.length;
  const write = (key: number): Buffer => {
    const request = plain.write(key);
    patchKey(request, headerAt, count++);
    return request;
  };
  return { ...plain, write };
}
