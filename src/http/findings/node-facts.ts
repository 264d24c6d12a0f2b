/**
 * Gathers what one node reports about itself for the findings (`GET /v1/admin/facts`).
 *
 * The facts hold no secret, key or value. Tokens appear as one hash of the whole table that is keyed with the cluster
 * secret, so it cannot confirm a guessed token. Cluster keys appear by the names that are sent in the clear anyway.
 */
import type { NodeFacts } from "../../administration/node-reports.ts";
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
  const fullCaches = services.kv.buckets.fullCaches().slice(0, FULL_CACHES_MAX);
  const nearlyFullCollections = services.kv.buckets.nearlyFullCollections();
  const refusedKinds = [...services.kv.buckets.refusedKinds()];
  const groupableBuckets = services.admission.heavy.times.groupable();
  const unchosenDatabases = [...services.kv.automaticKind.unchosenDatabases()];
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
