/** The findings about the data in buckets: large values, undecided kinds, strong keys and tombstones. */
import type { Finding, NearlyFullCollection } from "../../administration/findings.ts";
import { formatSpanMs } from "../../base/text/rounded.ts";
import { type CheckedNode, LOST_NODE_REMEDY, about, listed } from "./rule-parts.ts";

export function valueSizeFindings(nodes: readonly CheckedNode[]): Finding[] {
  const all = nodes
    .flatMap(({ name, nearlyFullCollections = [] }) =>
      nearlyFullCollections.map((each) => ({ name, ...each })),
    )
    .sort((a, b) => b.share - a.share);
  return [
    ...fullValueFindings(all.filter(({ isMemos }) => isMemos !== true)),
    ...memoFindings(all.filter(({ isMemos }) => isMemos === true)),
  ];
}

type NotedCollection = NearlyFullCollection & { readonly name: string };

function memoFindings(all: readonly NotedCollection[]): Finding[] {
  const buckets = all.map(({ bucket }) => bucket);
  const remedy =
    "The first update after gc-delay drops them, except in a linked bucket. " +
    "To be rid of them sooner, move the remaining counters to a new key.";
  return about(
    all,
    { code: "large-memos", severity: "warning", remedy },
    (_names, { share }) =>
      `Each update of a key in bucket ${listed(buckets)} also writes the memos of its removed counters, ` +
      `which have ${Math.floor(100 * share)} % of the limit for a value.`,
  );
}

function fullValueFindings(all: readonly NotedCollection[]): Finding[] {
  const buckets = all.map(({ bucket }) => bucket);
  const remedy =
    `Shrink or split it, or run \`hutch buckets set ${buckets[0]} --value-bytes-max SIZE\` (up to 16MiB). ` +
    "`redis-cli --bigkeys` finds the key.";
  return about(
    all,
    { code: "value-nearly-full", severity: "warning", remedy },
    (_names, { share }) =>
      `A collection in bucket ${listed(buckets)} has reached ${Math.floor(100 * share)} % of the limit for a value.`,
  );
}

export function refusedKindFindings(nodes: readonly CheckedNode[]): Finding[] {
  const buckets = nodes.flatMap(({ refusedKinds = [] }) => refusedKinds);
  return about(
    nodes.filter(({ refusedKinds = [] }) => refusedKinds.length > 0),
    {
      code: "kind-change-refused",
      severity: "warning",
      remedy:
        "It needs all members. Start or remove those that are down, and create such buckets in advance.",
    },
    () => `A change of kind or a first Redis write was refused for bucket ${listed(buckets)}.`,
  );
}

export function fenceFindings(nodes: readonly CheckedNode[]): Finding[] {
  return about(
    nodes.filter(({ bucketsInDoubt = 0 }) => bucketsInDoubt > 0),
    {
      code: "kind-change-in-doubt",
      severity: "problem",
      remedy:
        "Start the member that does not respond, or run `hutch remove` if it is lost for good. " +
        "The log event `kind_change_in_doubt` names the bucket.",
    },
    (names) =>
      `Reads and writes of a bucket are refused on ${names}, because a change of its kind is undecided.`,
  );
}

export function strongFindings(nodes: readonly CheckedNode[]): Finding[] {
  const awaited = listed(nodes.flatMap(({ recallWaitsFor = [] }) => recallWaitsFor));
  return about(
    nodes.filter(({ recallWaitsFor = [] }) => recallWaitsFor.length > 0),
    {
      code: "strong-votes-blocked",
      severity: "problem",
      remedy: `Start each node that is down. ${LOST_NODE_REMEDY}`,
    },
    (names) =>
      `After a clock step, a restore or disk damage, ${names} cannot vote on strong keys ` +
      `without a response from ${awaited}. Keys that lack a majority are unavailable.`,
  );
}

export function collectionFindings(nodes: readonly CheckedNode[]): Finding[] {
  const held = nodes
    .flatMap(({ collectionHeldUp }) => (collectionHeldUp ? [collectionHeldUp] : []))
    .sort((a, b) => b.forMs - a.forMs);
  const members = held.filter(({ by }) => by !== "").map(({ by }) => ({ name: by }));
  const heldText = (cause: string): string =>
    `Deleted and expired keys keep their disk space, so far for ${formatSpanMs(held[0]!.forMs)} ` +
    `beyond gc-delay, because ${cause}.`;
  const heldUp = { code: "collection-held-up", severity: "warning" } as const;
  const change = "Finish the change. `hutch layout` shows what it waits for.";
  return [
    ...about(
      members,
      {
        ...heldUp,
        remedy:
          "Start that node, or read in its log why it takes no writes. No data is at risk. " +
          LOST_NODE_REMEDY,
      },
      (names) => heldText(`writes may still be on their way from or to ${names}`),
    ),
    ...(held.length > 0 && members.length === 0
      ? [{ ...heldUp, nodes: [], message: heldText("the layout is changing"), remedy: change }]
      : []),
    ...about(
      nodes.filter(({ quarantinedKeys = 0 }) => quarantinedKeys > 0),
      {
        code: "values-quarantined",
        severity: "warning",
        remedy:
          "`GET /v1/admin/suspects` on that node lists the keys. Accept those that were not " +
          "deleted; the others are dropped after 30 days.",
      },
      (names, { name, quarantinedKeys }) =>
        `Old values that may have been deleted are quarantined on ${names} ` +
        `(keys on ${name}: ${quarantinedKeys}).`,
    ),
  ];
}
