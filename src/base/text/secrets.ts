/**
 * Helpers for messages about text that holds secrets, or may be a secret by mistake. They describe the text and never
 * quote it.
 */

/** Matches a hutch token, or a key of 32 bytes in the format of key files. */
const SECRET = /\bhutch_[\w-]{20,}|[A-Za-z0-9+/]{43}=/g;

/** Replaces everything that looks like a secret with dots. */
export function withoutSecrets(text: string): string {
  return text.replace(SECRET, "...");
}

/** A parser's error message without the input that it quotes. */
export function withoutQuotes(message: string): string {
  return message.replace(/:? ?".*"/s, "");
}

/** Describes a file that was mistaken for another kind; "" if its kind is not recognised. */
export function kindOfFile(text: string): string {
  const trimmed = text.trim();
  if (/^"?hutch_[\w-]+"?$/.test(trimmed)) return "a token itself";
  const label = /^-----BEGIN ([A-Z0-9 ]+)-----/m.exec(trimmed)?.[1];
  if (label !== undefined) return `a PEM file (${label.toLowerCase()})`;
  if (/^\{\s*"tokens"\s*:/.test(trimmed)) return "a file of tokens";
  return "";
}
