/** `hutch link` and `hutch unlink`: change the group of clusters that share a bucket. */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { LinkSummary } from "../../administration/reports.ts";
import { confirm } from "../console/confirm.ts";
import { ask } from "../../administration/answers.ts";
import { ANSWER_TIMEOUT_MS, checkBucket, connect, connectionFlags } from "../console/connect.ts";
import { tokenFrom } from "../console/credentials.ts";
import type { Options } from "../console/option-values.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { note, visible } from "../console/terminal.ts";
import { endingChange, hasEnded, impliedBy, pairName } from "./implied-links.ts";
import {
  type Side,
  change,
  entryOf,
  isSameCluster,
  isWorking,
  linkPair,
  linksOf,
  nameOf,
  sideOf,
} from "./link-pair.ts";
import { removalOf } from "./link-removal.ts";

/** A cluster that the command names, or one that is linked to such a cluster. */
type Member = Side | LinkSummary;

/** Links the two clusters, and then each of them and its partners to the partners of the other. */
export async function link(bucket: string, options: Options): Promise<void> {
  const here = await sideOf(checkBucket(bucket), options);
  const tokenFile = options["withTokenFile"] ?? options["tokenFile"];
  const there = await sideOf(bucket, { ...options, url: options["with"], tokenFile });
  const [ours, theirs] = [partnersOnlyOf(here, there), partnersOnlyOf(there, here)];
  const follow = options["follow"] === true;
  const [from, to] = [visible(here.cluster), visible(there.cluster)];
  const how = follow ? `to ${to}, where it is read-only` : `of ${from} and ${to}`;
  const partners = [...ours, ...theirs].map(nameOf).join(", ");
  const group = partners && `, in one group with ${partners}`;
  if (!(await confirm(`Link bucket ${bucket} ${how}${group}?`, options))) return;
  await linkPair(here, there, { merge: options["merge"] === true, follow });
  note(`bucket ${bucket} is linked; \`hutch links --watch\` shows the progress of replication`);
  for (const one of [here, ...ours])
    for (const other of [there, ...theirs])
      if (one !== here || other !== there)
        await completePair(one, other, pairName(here.clusterId, there.clusterId), {
          ...options,
          tokenFile,
        });
}

function partnersOnlyOf({ links }: Side, other: Side): readonly LinkSummary[] {
  return links.filter(
    (link, at) =>
      ![other, ...other.links, ...links.slice(0, at)].some((known) => isSameCluster(link, known)),
  );
}

/** A failure is only a warning: the requested link is up, and a script may link this pair next. */
async function completePair(
  one: Member,
  other: Member,
  requested: string,
  options: Options,
): Promise<void> {
  const pair = `${nameOf(one)} and ${nameOf(other)}`;
  try {
    // Their keys already reach each other through the rest of the group.
    await linkPair(await reach(one, options), await reach(other, options), {
      merge: true,
      follow: false,
      impliedBy: requested,
    });
    note(`${pair} are linked too`);
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    const [url, otherUrl] = [one, other].map((member) => visible(shellWord(entryOf(member))));
    note(
      `hutch: warning: ${pair} have no working link: ${messageOf(thrown)}\n` +
        "Tombstones accumulate, and EACH_QUORUM misses a cluster, until you run " +
        `\`hutch link ${one.bucket} --url ${url} --with ${otherUrl}\``,
    );
  }
}

async function reach(member: Member, options: Options): Promise<Side> {
  if (tokenFrom(options) !== "")
    throw new HutchError("usage", "a token is sent only to the clusters that the command names");
  if ("state" in member && !isWorking(member))
    throw new HutchError("unavailable", `the link to ${nameOf(member)} is ${member.state}`);
  const side = await sideOf(member.bucket, { ...options, url: entryOf(member) });
  if (side.clusterId === member.clusterId) return side;
  throw new HutchError(
    "link-conflict",
    `${nameOf(side)} may be another cluster than the linked one`,
  );
}

/**
 * Removes the link in the addressed cluster only, because the other one may be permanently gone. The links that its
 * `hutch link` has added for a follower go with it, here and in the partners of this cluster.
 */
export async function unlink(bucket: string, options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const path = `/v1/buckets/${checkBucket(bucket)}`;
  const from = String(options["from"]);
  const summaries = await linksOf(client, bucket);
  const properties = async (): Promise<Side["properties"]> =>
    (await client.json(path)) as Side["properties"];
  if (hasEnded(await properties(), summaries, from))
    return note(`bucket ${bucket} is already unlinked from ${visible(from)}`);
  const { found, gone, shortened, remaining } = removalOf(bucket, summaries, from);
  const rest = remaining.map(nameOf).join(", ");
  const question =
    rest === ""
      ? `Stop replicating bucket ${bucket} to ${nameOf(found)}? Both clusters keep their keys. ` +
        "If you link them again, keys that were deleted in the meantime can come back."
      : `Stop replicating bucket ${bucket} to ${visible(from)}? ` +
        `Both clusters keep their keys, and the link to ${rest} remains.`;
  // The rest of a group stays together when it gives up a cluster that is lost.
  const isUndone = rest === "" && found.state !== "down" && found.clusterId !== undefined;
  const { id: clusterId } = await ask(client, "/v1/cluster");
  const pair = isUndone ? pairName(clusterId, found.clusterId) : "";
  const near = { clusterId, properties: await properties(), links: summaries };
  const implied = await endingWith(pair, near, options);
  const staying = summaries.filter(
    (link) => !gone.includes(entryOf(link)) && !implied.includes(link),
  );
  if (rest === "" && staying.length > 0) warnOfPath(nameOf(found), staying);
  if (!(await confirm(question, options))) return;
  const before = await properties();
  const kept = before.links.flatMap((entry) => (gone.includes(entry) ? (shortened ?? []) : entry));
  const after = endingChange(before, kept, implied);
  const { links } = after;
  const partners = isUndone ? summaries.filter((link) => !gone.includes(entryOf(link))) : [];
  // A node takes a shortened entry for a new link, although it was accepted before.
  const merge = shortened === undefined ? {} : { merge: true };
  await client.ask("PATCH", path, { ...after, ...merge });
  if (rest === "") {
    const others = links.length === 0 ? "" : ", and unlink it from the bucket's other clusters";
    const next = `run \`hutch unlink\` in that cluster too${others}`;
    note(`bucket ${bucket} is not linked to ${visible(from)} any more; ${next}`);
  } else
    note(
      `hutch: warning: bucket ${bucket} no longer uses ${visible(from)}, but its link to ${rest} continues; ` +
        `to end it, run \`hutch unlink ${bucket} --from ${visible(shellWord(remaining[0]!.cluster))}` +
        `${connectionFlags(options)}\``,
    );
  if (implied.length > 0)
    note(`${implied.map(nameOf).join(", ")} was linked with it, and is unlinked too`);
  for (const partner of partners)
    await removeImplied(partner, pair, implied.includes(partner), options);
  note(`remaining links: ${visible(links.join(" ")) || "none"}`);
}

function warnOfPath(unlinked: string, staying: readonly LinkSummary[]): void {
  note(
    `hutch: warning: writes and deletes can still travel to and from ${unlinked} through ` +
      `${staying.map(nameOf).join(", ")}, unless those are unlinked from it too`,
  );
}

type Near = Pick<Side, "clusterId" | "properties" | "links">;

/** The links of a cluster that end with the requested link `pair`. Two clusters that take writes stay linked. */
async function endingWith(pair: string, near: Near, options: Options): Promise<LinkSummary[]> {
  const entries = impliedBy(near.properties, pair);
  const ending: LinkSummary[] = [];
  for (const link of near.links.filter((each) => entries.includes(entryOf(each))))
    if (near.properties.readOnly || (await followsOrHasLeft(link, near, options)))
      ending.push(link);
  return ending;
}

async function followsOrHasLeft(link: LinkSummary, near: Near, options: Options): Promise<boolean> {
  try {
    const { properties, links } = await reach({ ...link, state: "up" }, options);
    return properties.readOnly || hasEnded(properties, links, near.clusterId);
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    note(
      `hutch: warning: the link to ${nameOf(link)} stays, even if that is a follower: ${messageOf(thrown)}`,
    );
    return false;
  }
}

/** @param isCertain this partner is known to have such a link, so a failure deserves a warning */
async function removeImplied(
  partner: LinkSummary,
  pair: string,
  isCertain: boolean,
  options: Options,
): Promise<void> {
  try {
    // Its link to this cluster may have ended with the other end's `hutch unlink`.
    const side = await reach({ ...partner, state: "up" }, options);
    const implied = await endingWith(pair, side, options);
    if (implied.length === 0) return;
    await change(side, endingChange(side.properties, side.properties.links, implied));
    note(`${nameOf(side)} is not linked to ${implied.map(nameOf).join(", ")} any more`);
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    if (!isCertain) return;
    note(
      `hutch: warning: ${nameOf(partner)} still waits for this cluster: ${messageOf(thrown)}\n` +
        "Its tombstones accumulate until you run `hutch unlink` there",
    );
  }
}
