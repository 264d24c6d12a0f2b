/** `hutch link` and `hutch unlink`: change the group of clusters that share a bucket. */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { LinkSummary } from "../../quorum/administration.ts";
import { confirm } from "../console/confirm.ts";
import { ANSWER_TIMEOUT_MS, checkBucket, connect } from "../console/connect.ts";
import { tokenFrom } from "../console/credentials.ts";
import type { Options } from "../console/option-values.ts";
import { shellWord } from "../console/shell-word.ts";
import { note, visible } from "../console/terminal.ts";
import {
  type Side,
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
        await completePair(one, other, { ...options, tokenFile });
}

function partnersOnlyOf({ links }: Side, other: Side): readonly LinkSummary[] {
  return links.filter(
    (link, at) =>
      ![other, ...other.links, ...links.slice(0, at)].some((known) => isSameCluster(link, known)),
  );
}

/** A failure is only a warning: the requested link is up, and a script may link this pair next. */
async function completePair(one: Member, other: Member, options: Options): Promise<void> {
  const pair = `${nameOf(one)} and ${nameOf(other)}`;
  try {
    // Their keys already reach each other through the rest of the group.
    await linkPair(await reach(one, options), await reach(other, options), {
      merge: true,
      follow: false,
    });
    note(`${pair} are linked too`);
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    const [url, otherUrl] = [one, other].map((member) => visible(shellWord(entryOf(member))));
    // Older nodes demand --merge even within a group. It is safe only while the keys reach each other anyway.
    const isInGroup =
      thrown.code !== "link-conflict" &&
      [one, other].every((member) => !("state" in member) || isWorking(member));
    note(
      `hutch: warning: ${pair} have no working link: ${messageOf(thrown)}\n` +
        "Tombstones accumulate, and EACH_QUORUM misses a cluster, until you run " +
        `\`hutch link ${one.bucket} --url ${url} --with ${otherUrl}${isInGroup ? " --merge" : ""}\``,
    );
  }
}

async function reach(member: Member, options: Options): Promise<Side> {
  if (tokenFrom(options) !== "")
    throw new HutchError("usage", "a token is sent only to the clusters that the command names");
  if ("state" in member && !isWorking(member))
    throw new HutchError("unavailable", `the link to ${nameOf(member)} is ${member.state}`);
  if (member.clusterId === undefined)
    throw new HutchError(
      "not-implemented",
      `the node that links to ${nameOf(member)} is too old to report that cluster's id`,
    );
  const side = await sideOf(member.bucket, { ...options, url: entryOf(member) });
  if (side.clusterId === member.clusterId) return side;
  throw new HutchError(
    "link-conflict",
    `${nameOf(side)} may be another cluster than the linked one`,
  );
}

/** Changes only the addressed cluster, because the other one may be permanently gone. */
export async function unlink(bucket: string, options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const path = `/v1/buckets/${checkBucket(bucket)}`;
  const from = String(options["from"]);
  const { found, gone, shortened, remaining } = removalOf(
    bucket,
    await linksOf(client, bucket),
    from,
  );
  const rest = remaining.map(nameOf).join(", ");
  const question =
    rest === ""
      ? `Stop replicating bucket ${bucket} to ${nameOf(found)}? Both clusters keep their keys. ` +
        "If you link them again, keys that were deleted in the meantime can come back."
      : `Stop replicating bucket ${bucket} to ${visible(from)}? ` +
        `Both clusters keep their keys, and the link to ${rest} remains.`;
  if (!(await confirm(question, options))) return;
  const before = ((await client.json(path)) as Side["properties"]).links;
  const links = before.flatMap((entry) => (gone.includes(entry) ? (shortened ?? []) : entry));
  // A node takes a shortened entry for a new link, although it was accepted before.
  await client.ask("PATCH", path, { links, ...(shortened !== undefined && { merge: true }) });
  const others = links.length === 0 ? "" : ", and unlink it from the bucket's other clusters";
  const next =
    rest === ""
      ? `run \`hutch unlink\` in that cluster too${others}`
      : `to stop replicating to ${rest} too, unlink that cluster by name`;
  note(`bucket ${bucket} is not linked to ${visible(from)} any more; ${next}`);
  note(`remaining links: ${visible(links.join(" ")) || "none"}`);
}
