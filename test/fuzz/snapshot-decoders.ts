/** The manifests and pending markers of uploaded node snapshots. */
import fc from "fast-check";
import * as manifests from "../../src/backup/snapshots/manifest.ts";
import { checkedLine } from "../../src/storage/checked-line.ts";
import { whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder } from "./decoder.ts";

const FILE = "backup/snapshots/manifest.ts";
const REFUSALS = ["data-corrupt", "data-refused"];

const manifest = fc.record({ createdMs: whole, bytes: whole }).map(({ createdMs, bytes }) => {
  const files = ["CURRENT", "IDENTITY", "000000000007.sst"].map((name) => ({
    name: manifests.objectName(name, "a".repeat(32)),
    bytes,
    sha256: "b".repeat(64),
  }));
  return { clusterId: "c1", members: ["n1", "n2"], nodes: [{ node: "n1", createdMs, files }] };
});

const reseal = (bytes: Uint8Array): Uint8Array =>
  checkedLine(new TextDecoder().decode(bytes).split("\n")[0]!);

export const SNAPSHOT_DECODERS: readonly Decoder[] = [
  decoder({
    name: "manifest of an uploaded snapshot",
    covers: [`${FILE} decodeManifest`],
    valid: manifest.map(manifests.encodeManifest),
    decode: (bytes) => manifests.decodeManifest(bytes, "n1.manifest"),
    refusals: REFUSALS,
    sealed: "whole",
    reseal,
  }),
  decoder({
    name: "marker of an upload in progress",
    covers: [`${FILE} decodeNeeded`],
    valid: fc.array(fc.string(), { minLength: 1, maxLength: 3 }).map(manifests.encodeNeeded),
    decode: (bytes) => manifests.decodeNeeded(bytes, "n1.pending"),
    refusals: REFUSALS,
    sealed: "whole",
    reseal,
  }),
];
