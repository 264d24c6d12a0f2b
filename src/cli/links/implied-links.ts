/**
 * The links that `hutch link` adds by itself to complete a group. Both of their clusters note in the bucket property
 * `impliedLinks` which requested link they belong to, so that `hutch unlink` of that link removes them too.
 */
import type { BucketProperties } from "../../quorum/operation.ts";

type Linked = Pick<BucketProperties, "links" | "impliedLinks">;

/** This many digits of each cluster's id are enough. */
const ID_DIGITS = 16;

/** The name of the link between two clusters, the same at both ends. */
export function pairName(one: string, other: string): string {
  return [one, other]
    .map((id) => id.slice(0, ID_DIGITS))
    .sort()
    .join("+");
}

/** The entries of `links` that were added for this requested link. */
export function impliedBy({ links, impliedLinks = {} }: Linked, pair: string): string[] {
  return links.filter((entry) => impliedLinks[firstAddress(entry)] === pair);
}

/**
 * The change that sets `links`, and keeps the notes of those that stay as they are. It has no `impliedLinks` unless
 * there are any, because nodes before 0.4.0 refuse that property.
 *
 * @param made the entry that is being linked, and the requested link for which that happens, if it is another one
 */
export function linksChange(
  { impliedLinks }: Linked,
  links: readonly string[],
  made?: { readonly entry: string; readonly pair: string | undefined },
): Linked {
  const notes = links.flatMap((entry) => {
    const pair = entry === made?.entry ? made.pair : impliedLinks?.[firstAddress(entry)];
    return pair === undefined ? [] : [[firstAddress(entry), pair]];
  });
  if (notes.length === 0 && impliedLinks === undefined) return { links };
  return { links, impliedLinks: Object.fromEntries(notes) };
}

function firstAddress(entry: string): string {
  return entry.split(",", 1)[0]!;
}
