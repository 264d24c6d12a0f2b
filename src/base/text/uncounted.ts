/** Names the nodes that a report about all nodes lacks, for the commands and the dashboard. */

const NAMES_SHOWN = 5;

export function uncountedIn(
  nodes: readonly { readonly id: string; readonly uncounted?: true }[],
): string[] {
  return nodes.filter(({ uncounted }) => uncounted).map(({ id }) => id);
}

/** `a, b`, or `a, b, c, d, e and 995 more`. */
export function fewNames(names: readonly string[]): string {
  const rest = names.length - NAMES_SHOWN;
  return names.slice(0, NAMES_SHOWN).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}

/** An estimate of 0 that lacks some nodes may rest on no count at all. */
export function isKnownSize<Size extends { keys: number; uncounted?: readonly string[] }>(
  size: Size | undefined,
): size is Size {
  return size !== undefined && (size.keys > 0 || size.uncounted === undefined);
}

/** A size is marked as old above this age. A node reuses a quick count and the sum of all counts for 2 s each. */
export const FRESH_SIZE_MS = 5000;

/** @param waitedMs the time since the caller first asked, which does not count */
export function isOldSize<Size extends { readonly ageMs?: number }>(
  size: Size | undefined,
  waitedMs = 0,
): size is Size & { readonly ageMs: number } {
  return size?.ageMs !== undefined && size.ageMs - waitedMs > FRESH_SIZE_MS;
}
