/**
 * The manifest of an upload, and the marker of an upload in progress. Both are one line of JSON and its CRC-32.
 *
 * One command writes one manifest for all nodes that it has uploaded. A snapshot that was uploaded per machine has
 * several manifests, and is complete when they cover all members of the cluster.
 */
import { HutchError, attempt } from "../../base/errors.ts";
import { checkedLine, lineIn } from "../../storage/checked-line.ts";
import { CURRENT_FILE, IDENTITY_FILE } from "../../storage/file-names.ts";
import { isSnapshotFileName } from "../../storage/snapshot-file-source.ts";
import { type SavedFile, isCount, isSavedFile } from "../format/saved-file.ts";

const FORMAT = 1;
const NODE_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
const DIGEST_SUFFIX = /-[0-9a-f]{32}$/;

export interface UploadedNode {
  readonly node: string;
  /** The Unix time in ms at which the node took the snapshot. */
  readonly createdMs: number;
  /** Each is named by `objectName`. */
  readonly files: readonly SavedFile[];
}

export interface Manifest {
  readonly clusterId: string;
  /** The names of all nodes of the cluster. */
  readonly members: readonly string[];
  readonly nodes: readonly UploadedNode[];
}

/** The objects that an upload needs, as `NODE/OBJECT`. */
export type Needed = readonly string[];

/** Returns the name under which a file is stored. Equal names mean equal content. */
export function objectName(fileName: string, digest: string): string {
  return `${fileName}-${digest}`;
}

/** Returns the name that an object has in a data directory. */
export function fileNameOf({ name }: SavedFile): string {
  return name.replace(DIGEST_SUFFIX, "");
}

export function encodeManifest(manifest: Manifest): Uint8Array {
  return checkedLine(JSON.stringify({ format: FORMAT, ...manifest }));
}

export function encodeNeeded(needed: Needed): Uint8Array {
  return checkedLine(JSON.stringify({ format: FORMAT, needed }));
}

/** @throws HutchError `data-corrupt`, or `data-refused` for a later format */
export function decodeManifest(bytes: Uint8Array, shown: string): Manifest {
  const { clusterId, members, nodes } = fieldsIn(bytes, shown);
  if (typeof clusterId === "string" && isListOf(members, isNodeName) && isListOf(nodes, isNode))
    return { clusterId, members, nodes };
  throw damaged(shown);
}

/** @throws HutchError `data-corrupt`, or `data-refused` for a later format */
export function decodeNeeded(bytes: Uint8Array, shown: string): Needed {
  const { needed } = fieldsIn(bytes, shown);
  if (isListOf(needed, (item) => typeof item === "string")) return needed;
  throw damaged(shown);
}

function fieldsIn(bytes: Uint8Array, shown: string): Record<string, unknown> {
  const fields: Record<string, unknown> = Object(
    attempt(SyntaxError, () => JSON.parse(lineIn(bytes) ?? "")),
  );
  const { format } = fields;
  if (format === FORMAT) return fields;
  if (!isCount(format) || format < FORMAT) throw damaged(shown);
  throw new HutchError(
    "data-refused",
    `Cannot use "${shown}": it has format ${format}, want ${FORMAT}; use a later version of hutch`,
  );
}

function isNode(json: unknown): json is UploadedNode {
  const { node, createdMs, files }: Record<string, unknown> = Object(json);
  if (!isNodeName(node) || !isCount(createdMs) || !isListOf(files, isSavedFile)) return false;
  const names = files.map(fileNameOf);
  return (
    names.every(isSnapshotFileName) &&
    [CURRENT_FILE, IDENTITY_FILE].every((name) => names.includes(name))
  );
}

function isNodeName(json: unknown): json is string {
  return typeof json === "string" && NODE_NAME.test(json);
}

function isListOf<Item>(json: unknown, isItem: (item: unknown) => item is Item): json is Item[] {
  return Array.isArray(json) && json.length > 0 && json.every(isItem);
}

function damaged(shown: string): HutchError {
  return new HutchError(
    "data-corrupt",
    `Cannot use "${shown}": the file is damaged; \`hutch snapshot rm NAME --from PLACE\` removes its upload`,
  );
}
