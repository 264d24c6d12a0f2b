/**
 * Prints untrusted text on one terminal line. Invisible characters are escaped, so that the terminal does not interpret
 * them.
 */

/** Control characters, line and paragraph separators, and zero-width and bidirectional formatting characters. */
const UNSEEN = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;
const SPELLED: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Escapes as JSON does, such as `\u001b` for the escape character, so that JSON input keeps its meaning. */
export function visible(text: string): string {
  return text.replace(UNSEEN, (character) => SPELLED[character] ?? escaped(character));
}

function escaped(character: string): string {
  const units = Array.from({ length: character.length }, (_, at) => character.charCodeAt(at));
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, "0")}`).join("");
}
