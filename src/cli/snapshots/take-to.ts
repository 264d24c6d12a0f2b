/**
 * `hutch snapshot take NAME --to PLACE`: takes a snapshot on the nodes, uploads it, and removes older uploads.
 *
 * If the nodes have a snapshot NAME, that one is uploaded and stays on them. Otherwise the command takes a temporary
 * snapshot `upload-PLACE-NAME` (both as hashes) and removes it after the upload. A failed upload leaves it, so that the
 * same command can continue. The next upload to the place removes it, so a schedule leaves at most one per place.
 */
import { HutchError } from "../../base/errors.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { refuseBadName } from "../../storage/snapshot-files.ts";
import {
  type Found,
  type Place as NodePlace,
  findAll,
  nameOfNow,
  namesOf,
  nodesMeant,
  onEach,
  refuse,
  refuseSilent,
  removeFrom,
  takeOne,
} from "../admin/node-snapshots.ts";
import { reportBackup } from "../../backup/save/report-backup.ts";
import { ask } from "../../administration/answers.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import { type Options, numberIfGiven } from "../console/option-values.ts";
import { terminalWidth } from "../console/screen.ts";
import { type Column, tableLines } from "../console/table.ts";
import { note, print } from "../console/terminal.ts";
import {
  type SnapshotArchive,
  type UploadedSnapshot,
  openArchive,
} from "../../backup/snapshots/archive.ts";
import {
  PENDING_MS_MAX,
  outdatedSnapshots,
  removeUploaded,
} from "../../backup/snapshots/removal.ts";
import { SnapshotSource } from "../../backup/snapshots/snapshot-source.ts";
import { type UploadCounts, upload } from "../../backup/snapshots/upload.ts";

const HOUR_MS = 3_600_000;
/** An older temporary snapshot is taken anew, and an older named one is not reported as a fresh backup. */
const FRESH_MS_MAX = 12 * HOUR_MS;
/**
 * Node snapshots that are further apart are not combined under one name, because a restore would
 * undo deletes.
 */
const SPREAD_MS_MAX = HOUR_MS;
const TEMPORARY = /^upload-[0-9a-f]{8}-[0-9a-f]{16}$/;

const COLUMNS: readonly Column<UploadCounts>[] = [
  { title: "node", cell: ({ node }) => node },
  { title: "files", align: "right", cell: ({ files }) => files },
  { title: "uploaded", align: "right", cell: ({ uploadedBytes }) => formatBytes(uploadedBytes) },
  { title: "reused", align: "right", cell: ({ reusedBytes }) => formatBytes(reusedBytes) },
];

export async function takeTo(given: string | undefined, options: Options): Promise<void> {
  const name = given ?? nameOfNow();
  refuseBadName(name);
  const keep = numberIfGiven(options, "keep");
  const archive = openArchive(String(options["to"]));
  const earlier = await archive.find(name);
  const { places, silent, members } = await nodesMeant(options);
  refuseSilent(silent, places);
  const { id: clusterId } = await ask(places[0]!.client, "/v1/cluster");
  const named = await findAll(places, name);
  const wasFresh = named.every((one) => Date.now() - createdMsOf(one) < FRESH_MS_MAX);
  if (earlier !== undefined) refuseMixing(earlier, clusterId, places, named);
  const local = named.length > 0 ? existing(named, places) : await temporary(archive, name, places);
  const sources = places.map(({ node, client }) => {
    const found = local.find((one) => one.node === node)!; // Both functions return one for each node.
    return new SnapshotSource(node, client, found.name, createdMsOf(found));
  });
  const counts = await upload(archive, name, { clusterId, members }, sources);
  const { missing } = await archive.get(name);
  show(archive, name, counts, missing, options);
  if (missing.length === 0 && wasFresh)
    await reportBackup(connect(options, ANSWER_TIMEOUT_MS), "snapshot");
  try {
    if (keep !== undefined && missing.length === 0) await prune(archive, name, clusterId, keep);
  } finally {
    if (named.length === 0) await removeFrom(places, local[0]!.name);
  }
}

/** A snapshot in the place can only be extended by other nodes of the same cluster and time. */
function refuseMixing(
  { name, nodes, clusterId: earlierId, createdMs }: UploadedSnapshot,
  clusterId: string,
  places: readonly NodePlace[],
  named: readonly Found[],
): void {
  const again = nodes.filter(({ node }) => places.some((place) => place.node === node));
  const times = named.length > 0 ? named.map(createdMsOf) : [Date.now()];
  const refusal = (which: string): HutchError =>
    new HutchError(
      "snapshot-conflict",
      `Cannot upload snapshot "${name}": the place has one of that name ${which}; choose another name`,
    );
  if (again.length > 0) throw refusal(`(${namesOf(again)})`);
  if (earlierId !== clusterId) throw refusal("from another cluster");
  if (times.some((timeMs) => Math.abs(timeMs - createdMs) > SPREAD_MS_MAX))
    throw refusal("that was taken more than an hour apart");
}

function existing(named: readonly Found[], places: readonly NodePlace[]): readonly Found[] {
  const { name, created } = named[0]!;
  if (named.length < places.length)
    throw new HutchError(
      "snapshot-conflict",
      `Cannot upload snapshot "${name}": only some nodes have one of that name ` +
        `(${namesOf(named)}); name them with --node, or choose another name`,
    );
  note(
    `uploading the snapshot ${name} that the nodes have, taken at ${created ?? "an unknown time"}`,
  );
  return named;
}

async function temporary(
  archive: SnapshotArchive,
  name: string,
  places: readonly NodePlace[],
): Promise<readonly Found[]> {
  const prefix = `upload-${hashOf(archive.shown, 8)}-`;
  const own = prefix + hashOf(name, 16);
  const left = (await findAll(places)).filter((one) => TEMPORARY.test(one.name));
  const ageOf = (one: Found): number => Date.now() - createdMsOf(one);
  const resumed = left.filter((one) => one.name === own && ageOf(one) < FRESH_MS_MAX);
  if (resumed.length === places.length) {
    note(`continuing the upload of snapshot ${name}, taken at ${resumed[0]!.created}`);
    return resumed;
  }
  for (const one of left)
    if (one.name.startsWith(prefix) || ageOf(one) > PENDING_MS_MAX)
      await removeFrom(
        places.filter(({ node }) => node === one.node),
        one.name,
      );
  refuse(
    await onEach(places, ({ client }) => takeOne(client, own)),
    `Cannot take snapshot "${name}"`,
  );
  const taken = await findAll(places, own);
  if (taken.length === places.length) return taken;
  throw new HutchError(
    "snapshot-conflict",
    `Cannot upload snapshot "${name}": another command has removed it from a node; run one upload at a time`,
  );
}

async function prune(
  archive: SnapshotArchive,
  name: string,
  clusterId: string,
  keep: number,
): Promise<void> {
  const outdated = (await outdatedSnapshots(archive, clusterId, keep)).filter(
    (old) => old !== name,
  );
  const freedBytes = await removeUploaded(archive, outdated);
  if (outdated.length > 0)
    note(`removed ${outdated.join(", ")}, which freed ${formatBytes(freedBytes)}`);
}

function show(
  { shown }: SnapshotArchive,
  name: string,
  nodes: readonly UploadCounts[],
  missing: readonly string[],
  options: Options,
): void {
  const uploadedBytes = nodes.reduce((sum, one) => sum + one.uploadedBytes, 0);
  const reusedBytes = nodes.reduce((sum, one) => sum + one.reusedBytes, 0);
  if (options["json"] === true)
    print(
      JSON.stringify({ name, place: shown, uploadedBytes, reusedBytes, nodes, missing }, null, 2),
    );
  else {
    for (const line of tableLines(COLUMNS, nodes, terminalWidth())) print(line);
    const lacks = missing.length === 0 ? "" : `; it still lacks ${missing.join(", ")}`;
    const sizes = `uploaded ${formatBytes(uploadedBytes)}, reused ${formatBytes(reusedBytes)}`;
    print(`snapshot ${name} is in ${shown}: ${sizes}${lacks}`);
  }
  note(`The files hold all data and the cluster's secret: restrict access to ${shown}.`);
}

function createdMsOf({ created }: Found): number {
  return created === null ? 0 : Date.parse(created);
}

function hashOf(text: string, digits: number): string {
  return Bun.CryptoHasher.hash("sha256", text, "hex").slice(0, digits);
}
