/** Detects the encoding of a text from its byte order mark (https://encoding.spec.whatwg.org/#bom-sniff). */

const MARKS = [
  ["utf-8", [0xef, 0xbb, 0xbf]],
  ["utf-16le", [0xff, 0xfe]],
  ["utf-16be", [0xfe, 0xff]],
] as const;

export type MarkedEncoding = (typeof MARKS)[number][0];

/** `undefined` for a text without a mark. */
export function encodingByMark(beginning: Uint8Array): MarkedEncoding | undefined {
  return MARKS.find(([, mark]) => mark.every((byte, at) => beginning[at] === byte))?.[0];
}

/**
 * Decodes a file of settings or keys, drops the mark, and converts line ends to LF. Without a mark, the file is UTF-8.
 */
export function textByMark(bytes: Uint8Array): string {
  return new TextDecoder(encodingByMark(bytes)).decode(bytes).replaceAll(/\r\n?/g, "\n");
}
