/**
 * What the seeds of the nodes show. A single node that lists a seed of another cluster was meant to be a part of it, so
 * that is a finding. The same holds for a single machine with `--cores`. A larger cluster may just list an address that
 * has found another use, so it gets a note. So does a refusal, which is not authenticated. A seed that is only silent
 * gets nothing.
 */
import type { Finding, MemberAddress, Note } from "../../administration/findings.ts";
import { JOIN_WITH_KEYS, type KnockOutcome } from "../../administration/knocks.ts";
import { hostOfAddress, numericHost } from "../../base/machine/this-machine.ts";
import { type CheckedNode, SAME_TLS, about, listed, namesOf } from "./rule-parts.ts";

/** Advice lists this many other members as seeds. */
const SEEDS_ADVISED_MAX = 2;

interface Seed {
  /** The node that lists it. */
  readonly name: string;
  readonly address: string;
}

interface Refusal {
  readonly outcomes: readonly KnockOutcome[];
  readonly likeness: string;
  readonly advice: string;
}

const REFUSALS: readonly Refusal[] = [
  {
    outcomes: ["other-name", "other-key"],
    likeness: "with another cluster key or cluster name",
    advice:
      "Otherwise give both nodes the same `cluster` and the same keys in `cluster-key-file`, " +
      "and restart the changed one.",
  },
  {
    outcomes: ["other-tls", "hangs-up"],
    likeness: "with other settings for TLS between nodes",
    advice: `Otherwise compare the settings. ${SAME_TLS}`,
  },
  {
    outcomes: ["other-port"],
    likeness: "a port for clients does",
    advice:
      "A seed is the `peer` address of a node, not its `listen`. Restart each node whose seeds you change.",
  },
];

export function seedFindings(
  nodes: readonly CheckedNode[],
  members: readonly MemberAddress[],
): Finding[] {
  const foreign = seedsWith(["other-cluster"], nodes).filter((seed) =>
    isAloneBeside(seed, members),
  );
  const own = foreign.find(({ address }) => address === members[0]?.peerAddress);
  const remedy =
    own === undefined
      ? JOIN_WITH_KEYS
      : `${own.name} advertises ${own.address}, but another node is there. First set \`advertise\` of ${own.name} to ` +
        `the address at which the other machines reach its own peer port. ${JOIN_WITH_KEYS}`;
  const finding = { code: "foreign-seed", severity: "problem", remedy } as const;
  return about(foreign, finding, () => foreignText(foreign));
}

export function seedNotes(
  nodes: readonly CheckedNode[],
  members: readonly MemberAddress[],
): Note[] {
  const refusals = REFUSALS.flatMap((refusal) => refusalNotes(refusal, nodes));
  if (members.length <= 1) return refusals;
  return [
    ...missingNotes(nodes, members),
    ...foreignNotes(
      seedsWith(["other-cluster"], nodes).filter((seed) => !isAloneBeside(seed, members)),
      members,
    ),
    ...refusals,
  ];
}

/** Whether the cluster is one node, or all on one machine that is not the seed's. */
function isAloneBeside({ address }: Seed, members: readonly MemberAddress[]): boolean {
  const hostOf = (peer: string): string => numericHost(hostOfAddress(peer));
  const host = hostOf(members[0]?.peerAddress ?? "");
  return (
    members.length <= 1 ||
    (host !== hostOf(address) && members.every(({ peerAddress }) => hostOf(peerAddress) === host))
  );
}

/** The address of a member that is down is left to the finding `node-down`. */
function seedsWith(outcomes: readonly KnockOutcome[], nodes: readonly CheckedNode[]): Seed[] {
  return nodes.flatMap(({ name, knocks = [] }) =>
    knocks
      .filter(({ outcome }) => outcomes.some((wanted) => wanted === outcome))
      .filter(({ address }) => !knocks.some((each) => each.member && each.address === address))
      .map(({ address }) => ({ name, address })),
  );
}

function addressesOf(seeds: readonly Seed[]): string {
  return listed(seeds.map(({ address }) => address));
}

function foreignText(seeds: readonly Seed[]): string {
  return `Another cluster responds at ${addressesOf(seeds)}, among the seeds of ${listed(namesOf(seeds))}.`;
}

function foreignNotes(seeds: readonly Seed[], members: readonly MemberAddress[]): Note[] {
  if (seeds.length === 0) return [];
  const own = members.slice(0, SEEDS_ADVISED_MAX).map(({ peerAddress }) => peerAddress);
  const remedy =
    "If that cluster is meant to be separate, remove its addresses from `seeds`. To make a node of it a member of " +
    "this one, stop its writers and run `hutch snapshot save DIRECTORY` on it, stop it, move its data directory " +
    `away, start it with \`--seeds ${own.join()}\`, and run \`hutch snapshot restore DIRECTORY\`. ` +
    "If that cluster is the one to keep, leave its nodes alone, and move those of this one to it in the same way.";
  return [{ code: "foreign-seed", nodes: namesOf(seeds), message: foreignText(seeds), remedy }];
}

function refusalNotes(
  { outcomes, likeness, advice }: Refusal,
  checked: readonly CheckedNode[],
): Note[] {
  const seeds = seedsWith(outcomes, checked);
  if (seeds.length === 0) return [];
  const nodes = namesOf(seeds);
  const message = `A seed of ${listed(nodes)} refuses it, as ${likeness} (${addressesOf(seeds)}).`;
  const remedy =
    "If that is not the peer address of an intended member, correct or remove it in `seeds`. " +
    `${advice} Then run \`hutch doctor\` again.`;
  return [{ code: "seed-refuses", nodes, message, remedy }];
}

/** The node stays its own first seed, so that it can still found the cluster if all nodes start empty. */
function missingNotes(nodes: readonly CheckedNode[], members: readonly MemberAddress[]): Note[] {
  const names = namesOf(nodes.filter(({ seedCount }) => seedCount === 0));
  const first = members.find(({ name }) => name === names[0]);
  if (first === undefined) return [];
  const others = members.filter((member) => member !== first).slice(0, SEEDS_ADVISED_MAX);
  const seeds = [first, ...others].map(({ peerAddress }) => peerAddress);
  const message =
    `No other node is among the seeds of ${listed(names)}. ` +
    "On an empty data directory, as after an unmounted volume, such a node founds a second cluster.";
  const remedy = `Give ${first.name} \`--seeds ${seeds.join()}\`. The next start is early enough.`;
  return [{ code: "seeds-missing", nodes: names, message, remedy }];
}
