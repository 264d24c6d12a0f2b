/** Decides what `hutch unlink --from` removes: a cluster by its name or id, or only one way to it by an address. */
import { HutchError } from "../../base/errors.ts";
import { nodeUrl } from "../../client/wire/node-url.ts";
import type { LinkSummary } from "../../administration/reports.ts";
import { type Named, entryOf, isSameCluster, nameOf } from "./link-pair.ts";

type Link = Named & Pick<LinkSummary, "state">;

export interface Removal {
  readonly found: Link;
  /** Entries of the bucket property `links`. */
  readonly gone: readonly string[];
  /** Replaces the entry that is gone, if that only loses addresses. */
  readonly shortened?: string;
  /** The links that still lead to the same cluster, or to its replacement. */
  readonly remaining: readonly Named[];
}

/** @throws HutchError `usage` unless `from` means exactly one cluster or link */
export function removalOf(bucket: string, links: readonly Link[], from: string): Removal {
  const refusal = (isAmbiguous: boolean): HutchError =>
    new HutchError(
      "usage",
      `Cannot unlink bucket "${bucket}" from "${from}": ` +
        (isAmbiguous ? "several links match; want the addresses of " : "want ") +
        `one of ${links.map(nameOf).join(", ") || "no links"}`,
    );
  // A cluster that has not responded has its entry in place of a name.
  const [named, ...namesakes] = links.filter(
    (link) => link.clusterId === from || (link.cluster === from && entryOf(link) !== from),
  );
  if (named !== undefined) {
    const isSame = (link: Link): boolean =>
      link.clusterId !== undefined && named.clusterId !== undefined
        ? link.clusterId === named.clusterId
        : isSameCluster(link, named);
    if (!namesakes.every(isSame)) throw refusal(true);
    return { found: named, gone: links.filter(isSame).map(entryOf), remaining: [] };
  }
  const known = links.flatMap(({ addresses }) => addresses);
  const given = from
    .split(",")
    .map((text) => (known.includes(text) ? text : (nodeUrl(text) ?? text)));
  const matches = links.filter(({ addresses }) => given.every((each) => addresses.includes(each)));
  const found =
    matches.length === 1 ? matches[0] : matches.find((link) => entryOf(link) === given.join(","));
  if (found === undefined) throw refusal(matches.length > 1);
  return removalByAddress(found, given, links);
}

/**
 * `hutch link` adds the new addresses of a cluster to its only entry, so the rest of that entry has to stay. An entry
 * goes as a whole if it fails, as that of a lost cluster does, or if another one takes its place.
 */
function removalByAddress(found: Link, given: readonly string[], links: readonly Link[]): Removal {
  const gone = [entryOf(found)];
  const remaining = links.filter((link) => link !== found && isSameCluster(link, found));
  const rest = { ...found, addresses: found.addresses.filter((each) => !given.includes(each)) };
  const isFailing = ["down", "refused", "restored"].includes(found.state);
  if (isFailing || remaining.length > 0 || rest.addresses.length === 0)
    return { found, gone, remaining };
  return { found, gone, shortened: entryOf(rest), remaining: [rest] };
}
