/** The consistency levels in docs/reference/rest.md. The counts are those that the coordinator computes. */
import { DEFAULT_BUCKET_PROPERTIES } from "../../../src/quorum/operation.ts";
import { LEVELS, type Level, levelConsistency } from "../../../src/quorum/parse-consistency.ts";
import { type Row, code, problem, table } from "./markdown.ts";

const MEANINGS: Readonly<Record<Level, string>> = {
  ONE: "The fastest level. A read may be stale.",
  QUORUM: "A majority of the replicas. It is not linearizable.",
  ALL: "The request fails while any replica is down.",
  STRONG: "Linearizable. Only [strong buckets](../consistency.md#strong-buckets) have this level.",
  EACH_QUORUM: "A quorum in this cluster and in every [linked cluster](../two-data-centres.md).",
};

const INTRO = `A consistency level says how many replicas must respond before a request succeeds. A write is sent to all replicas at every level. [Consistency](../consistency.md#consistency-levels) says what each level guarantees.

A request names its level in the header \`X-Consistency\`, the parameter \`?consistency=\` or the option \`--consistency\`. Otherwise the [bucket property](bucket-properties.md) \`consistency\` applies, which is \`${DEFAULT_BUCKET_PROPERTIES.consistency}\` by default. The name of a level may have any letter case, but explicit counts must be in lower case.

N is the bucket's replication factor, or the number of nodes if that is smaller.`;

const COUNTS: readonly Row[] = [
  ["`r`", "responses that a read waits for", "1 to N"],
  ["`w`", "acknowledgements that a write waits for", "1 to N"],
  ["`pr`", "responses that must come from replicas, not from fallback nodes", "1 to `r`"],
  ["`pw`", "acknowledgements that must come from replicas", "1 to `w`"],
  [
    "`dw`",
    "acknowledgements that must be on disk; all are, except with `fsync=os`, where a write with `dw` is HTTP 503",
    "1 to `w`",
  ],
  ["`sloppy`", "whether fallback nodes count", "`?1` (yes), `?0` (no)"],
  ["`n`", "a check of the bucket's replication factor", "the bucket's `n`"],
];

const KINDS = `- In a **strict** bucket, fallback nodes count at no level, and \`sloppy=?1\` is refused.
- In a **strong** bucket, \`STRONG\` is the default and the only level for writes. A read may name another level, and is then not linearizable.
- A **cache** holds each key on one node, so N is 1. A write with \`dw\` is refused.

A level that the bucket cannot provide is ${problem("bad-consistency")}, and nothing is written. \`ANY\` is reserved and is ${problem("not-implemented")}.`;

export function consistencyLevelsSection(): string[] {
  return [
    "## Consistency levels",
    INTRO,
    "### Named levels",
    table(
      ["level", "responses, N = 3", "responses, N = 5", "fallback nodes count", "meaning"],
      [...LEVELS].map(levelRow),
    ),
    "### Explicit counts",
    "Instead of a name, a level can be a list such as `r=2, w=3, sloppy=?0` (an RFC 9651 dictionary). The bucket's level supplies the members that are left out.",
    table(["member", "meaning", "values"], COUNTS),
    "### Kinds of bucket",
    KINDS,
  ];
}

function levelRow([name, level]: readonly [string, Level]): Row {
  const [three, five] = [levelConsistency(level, 3, false), levelConsistency(level, 5, false)];
  const meaning = name === level ? MEANINGS[level] : `The same as ${code(level)}.`;
  return [code(name), String(three.r), String(five.r), three.isSloppy ? "yes" : "no", meaning];
}
