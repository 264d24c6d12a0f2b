/** What nodes and clients say about changes. */
import fc from "fast-check";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import * as message from "../../src/cluster/whole-buckets/watching/changes-message.ts";
import * as points from "../../src/cluster/whole-buckets/points/point-messages.ts";
import * as losses from "../../src/cluster/whole-buckets/watching/lost-history.ts";
import { Marker } from "../../src/cluster/whole-buckets/watching/marker.ts";
import {
  decodePairs,
  encodePairs,
} from "../../src/cluster/whole-buckets/watching/sequence-clock.ts";
import { bytes, nodeId, whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder, REFUSED } from "./decoder.ts";

const position = fc.record({ ms: whole, generation: whole, sequence: whole });
const time = fc.nat(2_000_000_000);

const few = <Item>(item: fc.Arbitrary<Item>) => fc.array(item, { maxLength: 3 });
const read = { bucket: fc.constant("users"), layoutVersion: whole, bytesMax: whole };
const POINT_MESSAGES = {
  POSITION: position,
  POSITIONS: fc.record({
    clusterId: bytes,
    sinceMs: whole,
    beganMs: whole,
    nodes: few(
      fc.record({ node: nodeId, since: position, until: fc.option(position, { nil: undefined }) }),
    ),
  }),
  POINT_QUESTION: fc.oneof(
    fc.record({ kind: fc.constantFrom("position", "drain") }),
    fc.record({ kind: fc.constant("positionAfter"), earlier: position }),
    fc.record({ kind: fc.constant("held"), ...read, keys: few(bytes) }),
    fc.record({
      kind: fc.constant("changed"),
      ...read,
      since: position,
      point: fc.constant("1/2"),
      partitions: bytes,
      whole: bytes,
      after: bytes,
      keysMax: whole,
    }),
  ),
  RECORDS: fc.record({ entries: few(fc.record({ key: bytes, record: bytes })), end: bytes }),
};

export const WATCHING_DECODERS: readonly Decoder[] = [
  ...Object.entries<fc.Arbitrary<unknown>>(POINT_MESSAGES).map(([name, valid]) =>
    decoder({
      name: `${name} of a recovery point`,
      covers: [`cluster/whole-buckets/points/point-messages.ts ${name}`],
      valid: valid.map<Uint8Array>(Object(points)[name].encode),
      decode: Object(points)[name].decode,
      encode: Object(points)[name].encode,
      refusals: ["decode"],
    }),
  ),
  decoder({
    name: "question for changes",
    covers: ["cluster/whole-buckets/watching/changes-message.ts CHANGES_QUESTION"],
    valid: fc
      .record({
        isFromNow: fc.boolean(),
        prefix: bytes,
        since: position,
        after: bytes,
        waitMs: whole,
      })
      .map(message.CHANGES_QUESTION.encode),
    decode: message.CHANGES_QUESTION.decode,
    encode: message.CHANGES_QUESTION.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "changes",
    covers: ["cluster/whole-buckets/watching/changes-message.ts CHANGES"],
    valid: fc
      .record({
        reached: position,
        after: bytes,
        keys: fc.array(fc.record({ internalKey: bytes, etag: nodeId }), { maxLength: 4 }),
      })
      .map(message.CHANGES.encode),
    decode: message.CHANGES.decode,
    encode: message.CHANGES.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "hour of the sequence clock",
    covers: ["cluster/whole-buckets/watching/sequence-clock.ts decodePairs"],
    valid: fc.array(fc.record({ ms: whole, sequence: whole }), { maxLength: 5 }).map(encodePairs),
    decode: decodePairs,
    encode: encodePairs,
    refusals: ["decode"],
  }),
  decoder({
    name: "time of a recovery",
    covers: ["cluster/whole-buckets/watching/lost-history.ts RECOVERED_AT"],
    valid: whole.map(losses.RECOVERED_AT.encode),
    decode: losses.RECOVERED_AT.decode,
    encode: losses.RECOVERED_AT.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "question about losses",
    covers: ["cluster/whole-buckets/watching/lost-history.ts LOSSES_QUESTION"],
    valid: whole.map(losses.LOSSES_QUESTION.encode),
    decode: losses.LOSSES_QUESTION.decode,
    encode: losses.LOSSES_QUESTION.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "response about losses",
    covers: ["cluster/whole-buckets/watching/lost-history.ts LOSSES_ANSWER"],
    valid: fc.boolean().map(losses.LOSSES_ANSWER.encode),
    decode: losses.LOSSES_ANSWER.decode,
    encode: losses.LOSSES_ANSWER.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "marker of a watch",
    covers: ["cluster/whole-buckets/watching/marker.ts parse"],
    valid: fc
      .tuple(
        time,
        fc.array(fc.tuple(nodeId, time), { maxLength: 3 }),
        fc.constantFrom("", "0123abcd"),
      )
      .map(([ms, behind, cluster]) => utf8(`${new Marker(ms, new Map(behind), cluster)}`)),
    decode: (input) => {
      const text = utf8Text(input);
      return text === undefined ? REFUSED : Marker.parse(text);
    },
    encode: (marker: Marker) => utf8(`${marker}`),
    refusals: ["bad-request"],
  }),
];
