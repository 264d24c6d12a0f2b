/**
 * The bytes of a value as people read them: text, indented JSON, hexadecimal; each up to a limit that a page can bear.
 */
import { utf8Text } from "../../base/bytes.ts";
import { imageTypeOf } from "./image-type.ts";
import { indentedJson } from "./json-text.ts";

export type ValueForm = "image" | "text" | "json" | "hex";

/** More makes a page slow; a download has all of it. */
export const SHOWN_CHARACTERS_MAX = 64 * 1024;
export const SHOWN_HEX_BYTES_MAX = 4 * 1024;
/** The largest value that the editor accepts. */
export const EDITED_BYTES_MAX = 256 * 1024;
const HEX_LINE_BYTES = 16;

/** The best form first. */
export function formsOf(bytes: Uint8Array): readonly ValueForm[] {
  if (imageTypeOf(bytes) !== undefined) return ["image", "hex"];
  const text = utf8Text(bytes);
  if (text === undefined) return ["hex"];
  return jsonOf(text) === undefined ? ["text", "hex"] : ["json", "text", "hex"];
}

/** Objects and arrays indented; a bare number or word is better shown as it is. */
export function jsonOf(text: string): string | undefined {
  return /^\s*[[{]/.test(text) ? indentedJson(text) : undefined;
}

export interface ShownValue {
  readonly text: string;
  readonly isCut: boolean;
}

/** The text of an image is its hexadecimal form. */
export function shownAs(bytes: Uint8Array, form: ValueForm): ShownValue {
  if (form === "hex" || form === "image")
    return { text: hexLines(bytes), isCut: bytes.length > SHOWN_HEX_BYTES_MAX };
  const plain = utf8Text(bytes) ?? "";
  const text = form === "json" ? (jsonOf(plain) ?? plain) : plain;
  return { text: text.slice(0, SHOWN_CHARACTERS_MAX), isCut: text.length > SHOWN_CHARACTERS_MAX };
}

/** `00000010  68 65 6c 6c 6f ...  hello` */
export function hexLines(bytes: Uint8Array): string {
  const end = Math.min(bytes.length, SHOWN_HEX_BYTES_MAX);
  const lines: string[] = [];
  for (let offset = 0; offset < end; offset += HEX_LINE_BYTES)
    lines.push(hexLine(bytes.subarray(offset, Math.min(offset + HEX_LINE_BYTES, end)), offset));
  return lines.join("\n");
}

function hexLine(part: Uint8Array, offset: number): string {
  const pairs = Array.from(part, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
  const letters = String.fromCharCode(...part).replaceAll(/[^ -~]/g, ".");
  return `${offset.toString(16).padStart(8, "0")}  ${pairs.padEnd(3 * HEX_LINE_BYTES - 1)}  ${letters}`;
}
