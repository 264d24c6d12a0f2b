/** What nodes tell each other of how busy they are, and what they pass on to each other. */
import fc from "fast-check";
import { PASSED_ANSWER, PASSED_REQUEST } from "../../src/cluster/interface/admin/other-nodes.ts";
import { SCRIPT_NEWS } from "../../src/cluster/whole-buckets/broadcast/shared-scripts.ts";
import {
  PAGE_ANSWER,
  PAGE_QUESTION,
} from "../../src/cluster/whole-buckets/listing/shared-cursors.ts";
import {
  BUCKET_BYTES,
  BUCKET_BYTES_QUESTION,
} from "../../src/cluster/membership/layout/bucket-bytes.ts";
import { NEWCOMERS } from "../../src/cluster/membership/layout/join-admission.ts";
import { OUTAGE_REPORT } from "../../src/cluster/membership/layout/removal-conditions.ts";
import { MARKED_MEMBERS } from "../../src/cluster/membership/layout/large-outage.ts";
import { PAST_REMOVALS } from "../../src/cluster/membership/layout/removal-log.ts";
import * as message from "../../src/cluster/membership/scale/load-message.ts";
import { whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder } from "./decoder.ts";
import {
  CHANNEL_ANSWER,
  CHANNEL_QUESTION,
} from "../../src/cluster/whole-buckets/broadcast/shared-channels.ts";
import { STRAIN_ANSWER } from "../../src/cluster/interface/admin/strain.ts";

const part = fc.nat(1000).map((thousandths) => thousandths / 1000);
const span = fc.record({ busy: part, requests: fc.nat(100_000), memory: part });

const word = fc.string({ maxLength: 80 });
const headers = fc.array(fc.record({ name: word, value: word }), { maxLength: 32 });
const body = fc.uint8Array({ maxLength: 80 });

const channel = fc.constantFrom("", "news", "a*");

const NONE = { nil: undefined };
const cursor = fc.nat().map(String);
const name = fc.record({ key: word, type: fc.constantFrom("", "HASH"), hasSiblings: fc.boolean() });
const scanPage = fc.record({ names: fc.array(name, { maxLength: 4 }), cursor });

export const SCALE_DECODERS: readonly Decoder[] = [
  decoder({
    name: "question for the load",
    covers: ["cluster/membership/scale/load-message.ts LOAD_QUESTION"],
    valid: fc
      .record({
        spanSeconds: fc.integer({ min: 1, max: 3600 }),
        spanCount: fc.integer({ min: 1, max: 30 }),
      })
      .map(message.LOAD_QUESTION.encode),
    decode: message.LOAD_QUESTION.decode,
    encode: message.LOAD_QUESTION.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "load",
    covers: ["cluster/membership/scale/load-message.ts LOAD_ANSWER"],
    valid: fc
      .record({
        spans: fc.array(span, { maxLength: 30 }),
        bytes: whole,
        diskBytes: whole,
        memoryBytes: whole,
        hints: whole,
        settledSeconds: whole,
        idleCores: fc.nat(1000),
      })
      .map(message.LOAD_ANSWER.encode),
    decode: message.LOAD_ANSWER.decode,
    encode: message.LOAD_ANSWER.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "question for the next page of a SCAN",
    covers: ["cluster/whole-buckets/listing/shared-cursors.ts PAGE_QUESTION"],
    valid: fc
      .record({ cursor, scope: word, count: fc.integer({ min: 1, max: 1000 }) })
      .map(PAGE_QUESTION.encode),
    decode: PAGE_QUESTION.decode,
    encode: PAGE_QUESTION.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "next page of a SCAN",
    covers: ["cluster/whole-buckets/listing/shared-cursors.ts PAGE_ANSWER"],
    valid: fc
      .option(fc.record({ after: body, page: fc.option(scanPage, NONE) }), NONE)
      .map(PAGE_ANSWER.encode),
    decode: PAGE_ANSWER.decode,
    encode: PAGE_ANSWER.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "members that were removed automatically",
    covers: ["cluster/membership/layout/removal-log.ts PAST_REMOVALS"],
    valid: fc
      .array(fc.record({ name: fc.string(), atMs: whole }), { maxLength: 4 })
      .map(PAST_REMOVALS.encode),
    decode: PAST_REMOVALS.decode,
    encode: PAST_REMOVALS.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "members that were down in a large outage",
    covers: ["cluster/membership/layout/large-outage.ts MARKED_MEMBERS"],
    valid: fc
      .array(fc.stringMatching(/^[0-9a-f]{16}$/), { maxLength: 4 })
      .map(MARKED_MEMBERS.encode),
    decode: MARKED_MEMBERS.decode,
    encode: MARKED_MEMBERS.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "script that was loaded",
    covers: ["cluster/whole-buckets/broadcast/shared-scripts.ts SCRIPT_NEWS"],
    valid: body.map(SCRIPT_NEWS.encode),
    decode: SCRIPT_NEWS.decode,
    encode: SCRIPT_NEWS.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "question about channels",
    covers: ["cluster/whole-buckets/broadcast/shared-channels.ts CHANNEL_QUESTION"],
    valid: fc
      .oneof(
        fc.record({
          kind: fc.constant("publish" as const),
          sequence: fc.nat(),
          publications: fc.array(fc.record({ bucket: channel, channel, text: channel }), {
            maxLength: 3,
          }),
        }),
        fc.record({
          kind: fc.constant("lost" as const),
          channels: fc.array(fc.record({ bucket: channel, channel }), { maxLength: 3 }),
        }),
        fc.record({
          kind: fc.constant("count" as const),
          bucket: channel,
          channels: fc.array(channel, { maxLength: 3 }),
        }),
        fc.record({
          kind: fc.constant("names" as const),
          of: fc.constantFrom("channel", "pattern"),
          bucket: channel,
          prefix: channel,
        }),
      )
      .map(CHANNEL_QUESTION.encode),
    ...CHANNEL_QUESTION,
    refusals: ["decode"],
  }),
  decoder({
    name: "answer about channels",
    covers: ["cluster/whole-buckets/broadcast/shared-channels.ts CHANNEL_ANSWER"],
    valid: fc
      .record({
        counts: fc.array(fc.nat(), { maxLength: 3 }),
        names: fc.array(channel, { maxLength: 3 }),
      })
      .map(CHANNEL_ANSWER.encode),
    ...CHANNEL_ANSWER,
    refusals: ["decode"],
  }),
  decoder({
    name: "report of an outage",
    covers: ["cluster/membership/layout/removal-conditions.ts OUTAGE_REPORT"],
    valid: fc
      .record({
        leftMs: fc.option(whole, { nil: undefined }),
        down: fc.array(fc.stringMatching(/^[0-9a-f]{16}$/), { maxLength: 3 }),
        layoutHash: fc.nat(),
        copiesVersion: fc.nat(),
        storedBytes: whole,
        spareBytes: whole,
      })
      .map(OUTAGE_REPORT.encode),
    ...OUTAGE_REPORT,
    refusals: ["decode"],
  }),
  decoder({
    name: "question for the disk space of buckets",
    covers: ["cluster/membership/layout/bucket-bytes.ts BUCKET_BYTES_QUESTION"],
    valid: fc
      .array(fc.stringMatching(/^[a-z]{1,12}$/), { maxLength: 4 })
      .map(BUCKET_BYTES_QUESTION.encode),
    ...BUCKET_BYTES_QUESTION,
    refusals: ["decode"],
  }),
  decoder({
    name: "disk space of buckets",
    covers: ["cluster/membership/layout/bucket-bytes.ts BUCKET_BYTES"],
    valid: fc
      .array(fc.option(whole, { nil: undefined }), { maxLength: 4 })
      .map(BUCKET_BYTES.encode),
    ...BUCKET_BYTES,
    refusals: ["decode"],
  }),
  decoder({
    name: "nodes whose joins wait",
    covers: ["cluster/membership/layout/join-admission.ts NEWCOMERS"],
    valid: fc
      .array(
        fc.record({
          id: fc.stringMatching(/^[0-9a-f]{16}$/),
          name: word,
          zone: fc.record({ dc: word, rack: word, host: word }),
          weight: fc.integer({ min: 1, max: 1000 }),
          peerAddress: word,
        }),
        { maxLength: 3 },
      )
      .map(NEWCOMERS.encode),
    ...NEWCOMERS,
    refusals: ["decode"],
  }),
  decoder({
    name: "strain of a node",
    covers: ["cluster/interface/admin/strain.ts STRAIN_ANSWER"],
    valid: fc
      .record({
        delayMs: fc.nat(),
        deadBytes: fc.nat(),
        refusedLastMinute: fc.nat(),
        slowNodes: fc.array(fc.stringMatching(/^[0-9a-f]{16}$/), { maxLength: 3 }),
      })
      .map(STRAIN_ANSWER.encode),
    ...STRAIN_ANSWER,
    refusals: ["decode"],
  }),
  decoder({
    name: "request that is passed on",
    covers: ["cluster/interface/admin/other-nodes.ts PASSED_REQUEST"],
    valid: fc.record({ method: word, target: word, headers, body }).map(PASSED_REQUEST.encode),
    decode: PASSED_REQUEST.decode,
    encode: PASSED_REQUEST.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "answer to a request that was passed on",
    covers: ["cluster/interface/admin/other-nodes.ts PASSED_ANSWER"],
    valid: fc
      .record({ status: fc.integer({ min: 200, max: 599 }), headers, body })
      .map(PASSED_ANSWER.encode),
    decode: PASSED_ANSWER.decode,
    encode: PASSED_ANSWER.encode,
    refusals: ["decode"],
  }),
];
