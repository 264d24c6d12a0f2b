/** Which starts ask which addresses for their version. `released/whole-stop.test.ts` has real old nodes. */
import { expect, test } from "bun:test";
import { zstdCompression } from "../../../src/bun/compression.ts";
import { refuseOtherVersions } from "../../../src/node/version-check.ts";
import { LinkRefusedError } from "../../../src/ports/transport.ts";
import { checkedLine, lineIn } from "../../../src/storage/checked-line.ts";
import { markCopied } from "../../../src/storage/data-directory.ts";
import { IDENTITY_FILE } from "../../../src/storage/file-names.ts";
import { replaceFile } from "../../../src/storage/file-writer.ts";
import { readWholeFile } from "../../../src/storage/log/log-scan.ts";
import { formed } from "../../support/sim-requests.ts";

/** The first of three nodes has stopped. It has no seeds, and every address refuses it with `status`. */
function stopped({ isFlushed = false, flags = {} } = {}) {
  const cluster = formed("versions", { flags });
  if (isFlushed) cluster.world.runUntil(cluster.node(0).inside.store.flush());
  cluster.crash(0);
  const machine = cluster.machines[0]!;
  machine.restart();
  const { disk, clock, logger } = machine;
  const check = async (status: number, changes = {}) => {
    const asked: string[] = [];
    const connect = async (address: string) => {
      asked.push(address);
      throw new LinkRefusedError(status, new Uint8Array(0));
    };
    const ports = { disk, clock, logger, compression: zstdCompression };
    await refuseOtherVersions({ ...cluster.config, seeds: [], ...changes }, ports, { connect });
    return asked.sort();
  };
  const asWrittenByRelease = (): void => {
    const identity = JSON.parse(lineIn(readWholeFile(disk, IDENTITY_FILE))!);
    const line = JSON.stringify({ ...identity, peerVersionMin: undefined });
    replaceFile(disk, IDENTITY_FILE, checkedLine(line));
  };
  const members = cluster.present.map((index) => cluster.peerAddress(index));
  return { disk, check, asWrittenByRelease, members };
}

const REFUSED = { code: "data-refused", message: expect.stringContaining("0.14.0") };

test.each([
  ["the log", {}],
  ["a table", { isFlushed: true }],
  ["a blob", { isFlushed: true, flags: { blobValueBytes: "32" } }],
])("a first start asks the members of the layout in %s", async (_, options) => {
  const { check, asWrittenByRelease, members } = stopped(options);
  asWrittenByRelease();
  expect(await check(503)).toEqual(members);
  await expect(check(426)).rejects.toMatchObject(REFUSED);
});

test("a later start asks nobody, a copy asks all, and a fork only its seeds", async () => {
  const { disk, check } = stopped();
  expect(await check(426)).toEqual([]);
  markCopied(disk);
  await expect(check(426)).rejects.toMatchObject(REFUSED);
  expect(await check(426, { forkCluster: "drill" })).toEqual([]);
});
