import { expect, test } from "bun:test";
import { ByteReader } from "../../src/base/encoding/byte-reader.ts";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { Prng } from "../../src/base/prng.ts";
import {
  actorAt,
  incarnationOf,
  joinActor,
  nodeAt,
  nodeOf,
  readActor,
  writeActor,
} from "../../src/causality/actor.ts";

function expectConversions([node, incarnation]: readonly [string, number]): void {
  const actor = joinActor(node, incarnation);
  const bytes = Uint8Array.fromHex(`ff${node}`);
  const writer = new ByteWriter(16);
  writeActor(writer, actor);
  expect([actorAt(bytes, 1, incarnation), readActor(new ByteReader(writer.view()))]).toEqual([
    actor,
    actor,
  ]);
  expect([nodeAt(bytes, 1), nodeOf(actor), incarnationOf(actor)]).toEqual([
    node,
    node,
    incarnation,
  ]);
}

test("actors that share a slot stay distinct", () => {
  // The slot depends on the low bits of the id's two words and of the incarnation.
  const nodes = [
    "0000000000000000",
    "0000008000000000",
    "0000000000000080",
    "0100000001000000",
    "ffffffffffffffff",
  ];
  const actors = nodes.flatMap((node) =>
    [0, 2 ** 16, 2 ** 31, 2 ** 32 - 1].map((one) => [node, one] as const),
  );
  for (const first of actors)
    for (const second of actors) [first, second].forEach(expectConversions);
});

test("more actors than the caches hold are converted correctly, twice", () => {
  const prng = new Prng("actors");
  const actors = Array.from({ length: 5000 }, () => [prng.bytes(8).toHex(), prng.u32()] as const);
  [...actors, ...actors].forEach(expectConversions);
});
