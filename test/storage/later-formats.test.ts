/** An intact file of a later version is not damage: neither a start nor `hutch repair` touches it. */
import { expect, test } from "bun:test";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { utf8 } from "../../src/base/bytes.ts";
import { crc32 } from "../../src/kernels/kernels.ts";
import { Prng } from "../../src/base/prng.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { filesOf } from "../../src/storage/file-names.ts";
import {
  beginRecord,
  endRecord,
  LOG_HEADER_BYTES,
  maskChecksum,
  RECORD_TYPES,
} from "../../src/storage/log/log-format.ts";
import { CONTENT_FORMAT, decodeEdit } from "../../src/storage/levels/manifest-edit.ts";
import { readWholeFile, scanLog } from "../../src/storage/log/log-scan.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { FOOTER_BYTES } from "../../src/storage/table/footer.ts";
import { openStore, repair } from "../harness/parts/open-store.ts";
import { StillClock } from "../harness/fakes/still-clock.ts";

const LATER = 9;
const VERSION_AT = 8;
const TAGS = { format: 11, unknown: 99 };

function worldOn(disk) {
  const prng = new Prng("later formats");
  const random = { u32: () => prng.u32(), bytes: (length) => prng.bytes(length) };
  return { disk, clock: new StillClock(), random };
}

async function diskWithTableAndLog() {
  const disk = new SimDisk({ seed: "later formats" });
  const { store } = await openStore(worldOn(disk));
  await store.apply(new WriteBatch().put(utf8("flushed"), utf8("1")));
  await store.flush();
  await store.apply(new WriteBatch().put(utf8("logged"), utf8("2")));
  return disk.kill();
}

/** Raises the version of a header or footer, whose last four bytes are its checksum. */
function raiseVersion(part, checksumOf) {
  part[VERSION_AT] = LATER;
  const checksum = checksumOf(part.subarray(0, -4));
  new DataView(part.buffer, part.byteOffset).setUint32(part.length - 4, checksum, true);
}

function laterHeader(bytes) {
  raiseVersion(bytes.subarray(0, LOG_HEADER_BYTES), (header) => maskChecksum(crc32(header)));
  return bytes;
}

function laterFooter(bytes) {
  raiseVersion(bytes.subarray(-FOOTER_BYTES), crc32);
  return bytes;
}

const laterEdit = (tag) => (bytes) => {
  const { header, records, soundEnd } = scanLog("manifest", bytes);
  const writer = new ByteWriter();
  writer.raw(bytes.subarray(0, soundEnd));
  const start = beginRecord(writer);
  writer.raw(Uint8Array.of(tag, LATER));
  endRecord(writer, start, RECORD_TYPES.edit, header.salt, records.length + 1, 0);
  return writer.finish();
};

const contentsOf = (disk) =>
  ["wal", "table", "manifest"]
    .flatMap((kind) => filesOf(disk, kind))
    .map(({ name }) => [name, Bun.hash(readWholeFile(disk, name))]);

test.each([
  ["the header of a manifest", "manifest", laterHeader, "format 9"],
  ["the content format in a manifest", "manifest", laterEdit(TAGS.format), "format 9"],
  ["a field of a manifest", "manifest", laterEdit(TAGS.unknown), "unknown field"],
  ["a log segment", "wal", laterHeader, "format 9"],
  ["an SSTable", "table", laterFooter, "version 9"],
])("%s of a later version is refused, and stays unchanged", async (_, kind, change, reason) => {
  const disk = await diskWithTableAndLog();
  const { name } = filesOf(disk, kind).at(-1);
  const bytes = change(readWholeFile(disk, name).slice());
  const file = disk.open(name, "read-write");
  file.truncate(0);
  file.append(bytes);
  file.close();
  const before = contentsOf(disk);
  const world = worldOn(disk);
  const expectRefusal = async (opening) => {
    const error = await opening.catch((thrown) => thrown);
    expect(error).toMatchObject({ code: "data-refused", data: { file: name } });
    expect(error.message).toContain(reason);
    expect(error.message).toEndWith("use the later version of hutch that wrote it");
  };
  for (const acceptsLoss of [false, true]) await expectRefusal(repair(world, acceptsLoss));
  expect(contentsOf(disk)).toEqual(before);
  await expectRefusal(openStore(world));
  expect(contentsOf(disk)).toContainEqual([name, Bun.hash(bytes)]);
});

test("a start records the current format, so that earlier versions refuse the store", async () => {
  const disk = await diskWithTableAndLog();
  const bytes = readWholeFile(disk, filesOf(disk, "manifest").at(-1).name);
  const [{ payloadStart, end }] = scanLog("manifest", bytes).records;
  expect(decodeEdit(bytes, payloadStart, end).format).toBe(CONTENT_FORMAT);
});
