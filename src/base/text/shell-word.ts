/**
 * Quotes untrusted strings for a shell: in completion scripts, and in commands that are shown for
 * copying.
 */

import { utf8 } from "../bytes.ts";
import { visible } from "./visible.ts";

/** Text between single quotes of bash and zsh. */
export function quoted(text: string): string {
  return `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

const SPELLED: Readonly<Record<string, string>> = {
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "'": "\\'",
  "\\": "\\\\",
};

/** Returns one shell word that has no special characters and expands to exactly this string. */
export function shellWord(text: string): string {
  if (/^[A-Za-z0-9_@%+=:,./-]+$/.test(text)) return text;
  return visible(text) !== text ? `$'${Array.from(text, spelled).join("")}'` : quoted(text);
}

/** As bash, zsh and ksh read it between `$'` and `'`: by its bytes, which mean the same in every locale. */
function spelled(character: string): string {
  const short = SPELLED[character];
  if (short !== undefined || visible(character) === character) return short ?? character;
  return Array.from(utf8(character), (byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
}
