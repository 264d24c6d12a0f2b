/** The short forms in which large clusters exchange layouts. */
import fc from "fast-check";
import {
  LAYOUT_NEWS,
  LAYOUT_NEWS_RESPONSE,
} from "../../src/cluster/membership/layout/layout-exchange.ts";
import { LayoutSummaries } from "../../src/cluster/membership/layout/layout-summary.ts";
import {
  differenceOf,
  LAYOUT_DIFFERENCE,
  withDifference,
} from "../../src/ring/layout-difference.ts";
import { encodeLayout } from "../../src/ring/layout.ts";
import * as some from "./arbitrary-cluster.ts";
import { type Decoder, decoder, encoded, readAll } from "./decoder.ts";

const [base] = fc.sample(some.layout, { numRuns: 1, seed: 1 });
const [own] = fc.sample(some.layoutState, { numRuns: 1, seed: 1 });
const summary = fc
  .tuple(some.layoutState, fc.nat(3), fc.boolean())
  .map(([state, version, hasRest]) => new LayoutSummaries().summaryOf(state, { version, hasRest }));

export const LAYOUT_NEWS_DECODERS: readonly Decoder[] = [
  decoder({
    name: "difference of layouts",
    covers: ["ring/layout-difference.ts LAYOUT_DIFFERENCE", "ring/layout.ts COPIES"],
    valid: some.layout.map((layout) =>
      encoded((writer) => LAYOUT_DIFFERENCE.write(writer, differenceOf(base!, layout))),
    ),
    decode: (input) => {
      const difference = readAll(input, LAYOUT_DIFFERENCE.read);
      encodeLayout(withDifference(base!, difference));
      return difference;
    },
    encode: (difference) => encoded((writer) => LAYOUT_DIFFERENCE.write(writer, difference)),
    refusals: ["decode"],
    allocationBytes: 1024 * 1024,
  }),
  decoder({
    name: "summary of a layout state",
    covers: [
      "cluster/membership/layout/layout-exchange.ts LAYOUT_NEWS",
      "cluster/membership/layout/layout-summary.ts SUMMARY",
    ],
    valid: summary.map((summary) => LAYOUT_NEWS.encode({ purpose: "report", summary })),
    decode: (input) => {
      const news = LAYOUT_NEWS.decode(input);
      new LayoutSummaries().expand(news.summary, own!);
      return news;
    },
    encode: LAYOUT_NEWS.encode,
    refusals: ["decode"],
    allocationBytes: 1024 * 1024,
  }),
  decoder({
    name: "response to a summary",
    covers: ["cluster/membership/layout/layout-exchange.ts LAYOUT_NEWS_RESPONSE"],
    valid: fc
      .oneof(
        fc.record({ kind: fc.constantFrom("lacking" as const, "merged" as const) }),
        summary.map((summary) => ({ kind: "differing" as const, ...summary })),
      )
      .map(LAYOUT_NEWS_RESPONSE.encode),
    decode: LAYOUT_NEWS_RESPONSE.decode,
    encode: LAYOUT_NEWS_RESPONSE.encode,
    refusals: ["decode"],
  }),
];
