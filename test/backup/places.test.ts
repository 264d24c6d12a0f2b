/** One suite for both kinds of place. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openPlace } from "../../src/backup/places/open-place.ts";
import { S3Place } from "../../src/backup/places/s3-place.ts";
import {
  SavedFileWriter,
  isSavedFile,
  readSavedFile,
  storedNamesOf,
  writeSavedFile,
} from "../../src/backup/format/saved-file.ts";
import { S3Server, WHY_NO_S3 } from "../harness/s3-server.ts";
import { describeUnless } from "../harness/skips.ts";

const directory = fs.mkdtempSync(join(tmpdir(), "hutch-places-"));
let s3;
beforeAll(async () => {
  if (WHY_NO_S3 === undefined) s3 = await S3Server.start();
});
afterAll(async () => {
  await s3?.stop();
  fs.rmSync(directory, { recursive: true });
});

async function* chunks(...all) {
  yield* all;
}
const whole = async (stream) => Buffer.concat(await Array.fromAsync(stream));
const namesIn = async (place) =>
  (await Array.fromAsync(place.list())).map((one) => one.name + (one.isFolder ? "/" : "")).sort();

const KINDS = [
  ["directory", undefined, (name) => [openPlace(join(directory, name)), join(directory, name)]],
  [
    "s3",
    WHY_NO_S3,
    (name) => [S3Place.open(`s3://backups/${name}/`, s3.environment), join(s3.objects, name)],
  ],
];

for (const [kind, whyNot, open] of KINDS)
  describeUnless(whyNot)(`a place (${kind})`, () => {
    test("stores, lists and removes files, also under a name with odd characters", async () => {
      const [place] = open("a b+é");
      expect(await namesIn(place)).toEqual([]);
      expect(await place.read("none")).toBeUndefined();
      await place.write("one", Buffer.from("1"));
      await place.write("below/two", Buffer.from("2"));
      expect(await namesIn(place)).toEqual(["below/", "one"]);
      expect(Buffer.from(await place.child("below").read("two")).toString()).toBe("2");
      await place.child("below").removeAll();
      await place.remove("none");
      expect(await namesIn(place)).toEqual(["one"]);
      await expect(whole(place.stream("none"))).rejects.toMatchObject({ code: "no-such-snapshot" });
    });

    test.each([0, 1, 8 << 20, (17 << 20) + 3])("gives back a file of %d bytes", async (length) => {
      const [place] = open("lengths");
      const content = randomBytes(length);
      const file = await writeSavedFile(
        place,
        "f",
        chunks(content.subarray(0, 5), content.subarray(5)),
      );
      expect(file).toMatchObject({ bytes: length, sha256: Bun.SHA256.hash(content, "hex") });
      expect(isSavedFile(file)).toBe(true);
      expect((await whole(readSavedFile(place, file))).equals(content)).toBe(true);
    });

    test("streams a long plain file", async () => {
      const [place] = open("plain");
      const content = randomBytes((9 << 20) + 1);
      await place.write("f", content);
      expect((await whole(place.stream("f"))).equals(content)).toBe(true);
    });

    test("continues a file behind its last sync", async () => {
      const [place] = open("resumed");
      const first = await SavedFileWriter.create(place, "f");
      await first.write(Buffer.from("kept "));
      const kept = await first.sync();
      await first.write(Buffer.from("dropped"));
      await first[Symbol.asyncDispose]();
      await using second = await SavedFileWriter.resume(place, kept);
      await second.write(Buffer.from("added"));
      expect((await whole(readSavedFile(place, await second.sync()))).toString()).toBe(
        "kept added",
      );
    });

    test.each([
      [
        "changed",
        "data-corrupt",
        (path) => fs.writeFileSync(path, fs.readFileSync(path).fill(7, 20, 21)),
      ],
      ["cut", "data-corrupt", (path) => fs.truncateSync(path, 30)],
      ["emptied", "data-corrupt", (path) => fs.truncateSync(path, 0)],
      ["missing", "no-such-snapshot", (path) => fs.rmSync(path)],
    ])("refuses a file that is %s", async (name, code, damage) => {
      const [place, path] = open(name);
      const file = await writeSavedFile(
        place,
        "f",
        chunks(Buffer.from("abcdefghijklmnopqrstuvwxyz0123456789")),
      );
      damage(join(path, storedNamesOf(file)[0]));
      await expect(whole(readSavedFile(place, file))).rejects.toMatchObject({ code });
    });
  });

describeUnless(WHY_NO_S3)("object storage", () => {
  test("lists more than one page of objects", async () => {
    fs.mkdirSync(join(s3.objects, "many"));
    for (let i = 0; i < 1010; i++) fs.writeFileSync(join(s3.objects, "many", `f${i}`), "");
    // The server keeps the listing of a directory for a moment.
    await Bun.sleep(200);
    const place = S3Place.open("s3://backups/many", s3.environment);
    expect(await namesIn(place)).toHaveLength(1010);
  });

  test.each([
    ["s3://backups/x", { AWS_SECRET_ACCESS_KEY: "wrong" }, "permission-denied"],
    ["s3://backups/x", { AWS_ACCESS_KEY_ID: "wrong" }, "permission-denied"],
    ["s3://nothing/x", {}, "bad-config"],
  ])("%s with %j is %s", async (address, variables, code) => {
    const place = S3Place.open(address, { ...s3.environment, ...variables });
    await expect(place.write("f", Buffer.from("1"))).rejects.toMatchObject({ code });
    await expect(place.read("f")).rejects.toMatchObject({ code });
  });
});

test.each(["gs://b/p", "https://example.com/b", "file:///b", "s3:/b", "s3://", "s3://b/../c", ""])(
  "openPlace() refuses %j",
  (text) => {
    expect(() => openPlace(text)).toThrow(expect.objectContaining({ code: "usage" }));
  },
);

test("object storage needs credentials, and an endpoint that is a URL", () => {
  expect(() => S3Place.open("s3://b", {})).toThrow("AWS_ACCESS_KEY_ID");
  const variables = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_ENDPOINT_URL: "h:9" };
  expect(() => S3Place.open("s3://b", variables)).toThrow("want a URL");
});

test.each(["../f", "/f", "a//f", "a/../f", ""])("a manifest cannot name the file %j", (name) => {
  expect(isSavedFile({ name, bytes: 0, sha256: "0".repeat(64) })).toBe(false);
});
