/** Decodes a percent-encoded string; `undefined` if an escape is malformed or the result is not valid UTF-8. */
export function percentText(encoded: string): string | undefined {
  try {
    return decodeURIComponent(encoded);
  } catch {
    return undefined;
  }
}
