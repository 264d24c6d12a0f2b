/**
 * What one node reports about itself for the findings (`GET /v1/admin/facts`). Nodes of different versions exchange
 * this JSON, so a later version may only add members, and must accept their absence.
 *
 * The facts hold no secret, key or value. Tokens appear as one hash of the whole table that is keyed with the cluster
 * secret, so it cannot confirm a guessed token. Cluster keys appear by the names that are sent in the clear anyway.
 */
import { z } from "zod";
import { utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { SelfApi } from "../api/admin-api.ts";
import type { HttpServices } from "../exchange/services.ts";
import { sharedSettingsOf } from "./shared-settings.ts";

/** A node reports this many of its failing links. The others show once these are fixed. */
export const FAILING_LINKS_MAX = 256;
/** A node reports this many of the nodes that it cannot call. */
const UNCALLABLE_MAX = 16;
/** A node reports this many of its full caches. */
const FULL_CACHES_MAX = 64;
const WORKING_LINK_STATES: readonly string[] = ["up", "copying"];
/** No bucket has this name, so no logged hash of a key equals a fingerprint. */
const TOKENS_DOMAIN = "#tokens";
const SETTINGS_DOMAIN = "#settings";

export const NODE_FACTS = z.object({
  version: z.string(),
  uptimeMs: z.number(),
  preset: z.string(),
  isLoopbackOnly: z.boolean().describe("only clients on the same machine can connect"),
  tokens: z.string().nullable().describe("a keyed hash of all tokens; null without authentication"),
  settings: z
    .record(z.string(), z.string())
    .optional()
    .describe("what all nodes should have alike, in the form in which it is compared"),
  clusterKeys: z.array(z.string()).describe("names of the keys; the first one encrypts"),
  unknownClusterKey: z
    .string()
    .optional()
    .describe("the name of a key that the node lacks, and with which gossip has recently arrived"),
  certificates: z.array(z.object({ setting: z.string(), expiresAtMs: z.number() })),
  memoryShortage: z
    .object({ heldBytes: z.number(), limitBytes: z.number() })
    .optional()
    .describe("present if the node has lacked the memory for writes for several seconds"),
  memoryRise: z
    .object({ bytes: z.number(), spanMs: z.number() })
    .optional()
    .describe("present if the memory keeps rising by more than the node's data explains"),
  fullCaches: z.array(z.string()).optional().describe("caches that refuse writes on this node"),
  refusedKinds: z
    .array(z.string())
    .optional()
    .describe("buckets whose change of kind was refused in the last hour, while a member is down"),
  groupableBuckets: z
    .array(z.string())
    .optional()
    .describe("buckets whose small listings take much of the time"),
  unchosenDatabases: z
    .array(z.string())
    .optional()
    .describe("the Redis databases of this node that have no chosen kind"),
  crossSlots: z
    .array(z.object({ bucket: z.string(), commands: z.string() }))
    .optional()
    .describe("the Redis commands that got CROSSSLOT in the last hour, the latest first"),
  nearlyFullCollections: z
    .array(z.object({ bucket: z.string(), share: z.number(), isMemos: z.boolean().optional() }))
    .optional()
    .describe("recently written collections near the limit for a value"),
  openFiles: z.object({ count: z.number(), limit: z.number() }).nullable(),
  lastBackupMs: z.number().describe("Unix time of the last recorded backup, or 0"),
  lastPointMs: z.number().optional().describe("Unix time of the last recorded recovery point"),
  pointService: z
    .object({ everyMs: z.number(), isFullFailing: z.boolean(), reportedMs: z.number() })
    .optional()
    .describe("the last report of the service for recovery points"),
  writeRefusal: z.string().describe("empty while the node accepts writes"),
  collectionHeldUp: z
    .object({ forMs: z.number(), by: z.string() })
    .optional()
    .describe("the member for which tombstones wait beyond gc-delay; empty for a layout change"),
  quarantinedKeys: z.number().optional().describe("absent if the quarantine is empty"),
  bucketsInDoubt: z
    .number()
    .optional()
    .describe("buckets that are refused until a change of their kind is decided"),
  recallWaitsFor: z
    .array(z.string())
    .optional()
    .describe("nodes that are down, and without which this one cannot vote on strong keys again"),
  removeDeadAfterMs: z.number().optional().describe("absent if automatic removal is off"),
  removal: z
    .object({ nodes: z.array(z.string()), leftMs: z.number(), obstacle: z.string() })
    .optional()
    .describe("the automatic removal that this node is waiting to propose"),
  snapshotBytes: z
    .number()
    .optional()
    .describe("the bytes that only snapshots keep, if they exceed those of the store"),
  pausedDeadBytes: z
    .number()
    .optional()
    .describe("the dead bytes, if they are many and node snapshots pause their reclaiming"),
  failedJobs: z
    .array(z.string())
    .optional()
    .describe("the background jobs that have met an unexpected error in the last hour"),
  pastRemovals: z
    .array(z.object({ name: z.string(), atMs: z.number() }))
    .optional()
    .describe("the members that were removed automatically in the last week"),
  waitingJoins: z
    .array(z.object({ name: z.string(), reason: z.string(), remedy: z.string() }))
    .optional()
    .describe("the nodes that have asked this one to join, and have no room or cannot be called"),
  earlyReplacements: z
    .array(z.object({ name: z.string(), replaces: z.string() }))
    .optional()
    .describe("the nodes that have asked this one to replace a member that is up"),
  failingLinks: z.array(
    z.object({ bucket: z.string(), cluster: z.string(), state: z.string(), why: z.string() }),
  ),
  missingLinks: z
    .array(z.object({ bucket: z.string(), cluster: z.string(), third: z.string() }))
    .optional()
    .describe("the third cluster is linked to only one of this cluster and the linked one"),
  uncallable: z
    .array(z.object({ name: z.string(), address: z.string() }))
    .optional()
    .describe("nodes that are heard by gossip, but cannot be called at their advertised address"),
  seedCount: z.number().optional().describe("the seeds besides the node's own address"),
  expectedBy: z
    .string()
    .optional()
    .describe("a node of another cluster that has a member with this node's name and address"),
  knocks: z
    .array(
      z.object({
        address: z.string(),
        member: z.object({ id: z.string(), name: z.string() }).optional(),
        outcome: z.string(),
        responderId: z.string().optional(),
      }),
    )
    .optional()
    .describe("what responds at the seeds, and at the addresses of members that are down"),
  network: z
    .object({ lossy: z.array(z.string()), far: z.array(z.string()), failing: z.array(z.string()) })
    .optional()
    .describe(
      "nodes that stand aside for their network, and others to which calls keep getting lost",
    ),
  skewedClocks: z
    .array(z.object({ name: z.string(), offsetMs: z.number(), isOutvoted: z.boolean() }))
    .optional()
    .describe("clocks that are off by more than drift-max, as far as this node has compared them"),
  distantClock: z
    .object({ name: z.string(), offsetMs: z.number() })
    .optional()
    .describe("the serving node whose clock is furthest from this one's, beyond half of drift-max"),
  clockStepMs: z
    .number()
    .optional()
    .describe("a step forward of the clock, because of which the node refuses writes for now"),
});

export type NodeFacts = z.output<typeof NODE_FACTS>;

export function selfOf({ self }: HttpServices): SelfApi {
  if (self !== undefined) return self;
  throw new HutchError("not-implemented", "Cannot report on the node: this server runs none");
}

export function ownFacts(services: HttpServices): NodeFacts {
  const { access, keyHash, links } = services;
  const summaries = links?.summaries() ?? [];
  const missingLinks = summaries
    .flatMap(({ bucket, cluster, unpaired = [] }) =>
      unpaired.map((third) => ({ bucket, cluster, third })),
    )
    .slice(0, FAILING_LINKS_MAX);
  const failing = summaries.filter(({ state }) => !WORKING_LINK_STATES.includes(state));
  const uncallable = services.others?.uncallable().slice(0, UNCALLABLE_MAX) ?? [];
  const network = services.others?.network?.();
  const memoryShortage = services.memory?.shortage;
  const fullCaches = services.kv.buckets.fullCaches?.().slice(0, FULL_CACHES_MAX) ?? [];
  const nearlyFullCollections = services.kv.buckets.nearlyFullCollections?.() ?? [];
  const refusedKinds = [...(services.kv.buckets.refusedKinds?.() ?? [])];
  const groupableBuckets = services.admission.heavy.times.groupable();
  const unchosenDatabases = [...(services.kv.automaticKind?.unchosenDatabases() ?? [])];
  const crossSlots = services.commands.crossSlots.recent(services.clock.monoMs());
  return {
    ...selfOf(services).facts(),
    ...(unchosenDatabases.length > 0 && { unchosenDatabases }),
    ...(crossSlots.length > 0 && { crossSlots }),
    ...(refusedKinds.length > 0 && { refusedKinds }),
    ...(groupableBuckets.length > 0 && { groupableBuckets }),
    ...services.others?.knockFacts?.(),
    ...(network && { network }),
    ...(memoryShortage && { memoryShortage }),
    ...(fullCaches.length > 0 && { fullCaches }),
    ...(nearlyFullCollections.length > 0 && { nearlyFullCollections }),
    ...(uncallable.length > 0 && { uncallable }),
    ...(missingLinks.length > 0 && { missingLinks }),
    tokens: access === undefined ? null : keyHash(TOKENS_DOMAIN, access.tableDigest),
    settings: sharedSettingsOf(selfOf(services).settings(), (text) =>
      keyHash(SETTINGS_DOMAIN, utf8(text)),
    ),
    failingLinks: failing.slice(0, FAILING_LINKS_MAX).map(({ bucket, cluster, state, why }) => ({
      bucket,
      cluster,
      state,
      // The reason of an incomplete link quotes a key.
      why: state === "incomplete" ? "" : why,
    })),
  };
}
