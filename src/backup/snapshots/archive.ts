/**
 * The node snapshots in a place (docs/internals/decisions/backups.md#uploaded-snapshots).
 *
 *   node-snapshots/NAME/n1.manifest      written last, and named after the first node of its upload
 *   node-snapshots/NAME/n1.pending       the objects that an upload in progress needs
 *   node-files/NODE/...                  the objects (`node-objects.ts`)
 *   node-removals/ID                     exists while a command removes objects (`removal.ts`)
 */
import { HutchError } from "../../base/errors.ts";
import { refuseBadName } from "../../storage/snapshot-files.ts";
import { openPlace } from "../places/open-place.ts";
import { type Listed, NODE_SNAPSHOTS, type Place, shownIn } from "../places/place.ts";
import { type Manifest, type UploadedNode, decodeManifest } from "./manifest.ts";

export const MANIFEST_SUFFIX = ".manifest";
export const PENDING_SUFFIX = ".pending";

/** All manifests under one name. */
export interface UploadedSnapshot extends Manifest {
  readonly name: string;
  /** The Unix time in ms at which the first node took it. */
  readonly createdMs: number;
  /** The members that no manifest covers. The snapshot is complete if there are none. */
  readonly missing: readonly string[];
}

export class SnapshotArchive {
  readonly shown: string;
  readonly snapshots: Place;
  readonly files: Place;
  readonly removals: Place;

  constructor(place: Place) {
    this.shown = place.shown;
    this.snapshots = place.child(NODE_SNAPSHOTS);
    this.files = place.child("node-files");
    this.removals = place.child("node-removals");
  }

  /** Returns the names of all snapshots, including those that have no manifest yet. */
  async names(): Promise<readonly string[]> {
    const entries = await Array.fromAsync(this.snapshots.list());
    return entries.flatMap(({ name, isFolder }) => (isFolder ? [name] : [])).sort();
  }

  async entriesOf(name: string, suffix: string): Promise<readonly Listed[]> {
    const entries = await Array.fromAsync(this.snapshots.child(name).list());
    return entries.filter((entry) => entry.name.endsWith(suffix));
  }

  /** A marker may outlive its upload, if the credentials may not delete. The upload's manifest is then newer. */
  async isBeingUploaded(name: string): Promise<boolean> {
    const entries = await Array.fromAsync(this.snapshots.child(name).list());
    const isFinished = (marker: Listed): boolean => {
      const manifest = marker.name.slice(0, -PENDING_SUFFIX.length) + MANIFEST_SUFFIX;
      return entries.some((one) => one.name === manifest && one.modifiedMs >= marker.modifiedMs);
    };
    return entries.some((one) => one.name.endsWith(PENDING_SUFFIX) && !isFinished(one));
  }

  async manifestsOf(name: string): Promise<readonly Manifest[]> {
    const folder = this.snapshots.child(name);
    const manifests: Manifest[] = [];
    for (const entry of await this.entriesOf(name, MANIFEST_SUFFIX)) {
      const bytes = await folder.read(entry.name);
      // Another command may have removed it since the listing.
      if (bytes !== undefined) manifests.push(decodeManifest(bytes, shownIn(folder, entry.name)));
    }
    return manifests;
  }

  /** Returns `undefined` if the snapshot has no manifest. */
  async find(name: string): Promise<UploadedSnapshot | undefined> {
    const manifests = await this.manifestsOf(name);
    if (manifests.length === 0) return undefined;
    const byName = new Map(manifests.flatMap((one) => one.nodes).map((one) => [one.node, one]));
    const nodes = [...byName.values()].sort((a, b) => a.node.localeCompare(b.node));
    const members = [...new Set(manifests.flatMap((one) => one.members))];
    return {
      name,
      clusterId: manifests[0]!.clusterId,
      members,
      nodes,
      createdMs: Math.min(...nodes.map(({ createdMs }) => createdMs)),
      missing: members.filter((member) => !byName.has(member)),
    };
  }

  /** @throws HutchError `no-such-snapshot` if the snapshot has no manifest */
  async get(name: string): Promise<UploadedSnapshot> {
    refuseBadName(name);
    const snapshot = await this.find(name);
    if (snapshot !== undefined) return snapshot;
    throw new HutchError(
      "no-such-snapshot",
      `Cannot find snapshot "${name}": "${this.shown}" has no finished upload of that name; ` +
        "`hutch snapshot ls --from` shows the snapshots of a place",
    );
  }
}

export function openArchive(text: string): SnapshotArchive {
  return new SnapshotArchive(openPlace(text));
}

export function bytesOf(nodes: readonly UploadedNode[]): number {
  return nodes.flatMap(({ files }) => files).reduce((sum, { bytes }) => sum + bytes, 0);
}
