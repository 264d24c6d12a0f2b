/**
 * The links that `hutch link` adds by itself to complete a group. Both of their clusters note in the bucket property
 * `impliedLinks` which requested link they belong to, so that `hutch unlink` of that link can detach a follower from
 * the whole group. A note then takes the place of each removed link, because a script may go on to unlink that pair.
 */
import { nodeUrl } from "../../client/wire/node-url.ts";
import type { LinkSummary } from "../../administration/reports.ts";
import { IMPLIED_CHARACTERS_MAX } from "../../cluster/local/buckets/property-rules.ts";
import type { BucketProperties } from "../../quorum/operation.ts";

type Linked = Pick<BucketProperties, "links" | "impliedLinks">;

/** This many digits of each cluster's id are enough. */
const ID_DIGITS = 16;
/** The key of the note that lists the names, ids and addresses of the removed links, the latest first. */
const ENDED = "ended";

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
 * The change that sets `links`, and keeps the notes of those that stay as they are.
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
  return { links, impliedLinks: withEnded(Object.fromEntries(notes), endedIn(impliedLinks)) };
}

/** The change that sets `links` without these implied ones. */
export function endingChange(
  before: Linked,
  links: readonly string[],
  ended: readonly LinkSummary[],
): Linked {
  if (ended.length === 0) return linksChange(before, links);
  const all = new Set([...ended.flatMap(namesOf), ...endedIn(before.impliedLinks)]);
  const impliedLinks = { ...before.impliedLinks, [ENDED]: [...all].join() };
  const kept = links.filter((entry) => !ended.some(({ addresses }) => addresses.join() === entry));
  return linksChange({ links, impliedLinks }, kept);
}

/** True if `from` means none of the present links, but one that was removed together with a requested one. */
export function hasEnded(
  { impliedLinks }: Linked,
  links: readonly LinkSummary[],
  from: string,
): boolean {
  const isAmong = (names: readonly string[]): boolean =>
    from.split(",").every((text) => names.includes(text) || names.includes(nodeUrl(text) ?? text));
  return isAmong(endedIn(impliedLinks)) && !isAmong(links.flatMap(namesOf));
}

function namesOf({ cluster, clusterId = cluster, addresses }: LinkSummary): string[] {
  return [cluster, clusterId, ...addresses];
}

function endedIn(notes: Linked["impliedLinks"]): readonly string[] {
  return notes?.[ENDED]?.split(",") ?? [];
}

/** The oldest names give way if the property has no room for all. */
function withEnded(
  notes: Record<string, string>,
  names: readonly string[],
): Record<string, string> {
  for (let count = names.length; count > 0; count--) {
    const all = { ...notes, [ENDED]: names.slice(0, count).join() };
    if (JSON.stringify(all).length <= IMPLIED_CHARACTERS_MAX) return all;
  }
  return notes;
}

function firstAddress(entry: string): string {
  return entry.split(",", 1)[0]!;
}
