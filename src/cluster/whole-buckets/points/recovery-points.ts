/**
 * Coordinates a recovery point (docs/internals/decisions/backups.md). The marker has all state, so any node can serve
 * any request.
 *
 *   begin   note each node's position in its feed, then wait for the writes that are in flight
 *   page    read the changes since the positions of the previous point (`changed-states.ts`)
 *
 * Invariant (complete point): a write that is acknowledged after `begin` is stored above the noted positions, so the
 * next point finds it on any quorum. A node's position advances only if it has sent all its changes.
 *
 * Invariant (one history): a point follows a backup only if a quorum of replicas still has the history from which that
 * backup was read. A node looks for each position that it is shown (`known-starts.ts`), and a page fails with `too-old`
 * if a quorum has missed one (`lost-history.ts`). A backup also has writes from after its marker, so the command shows
 * a second marker from its end (`point-saver.ts`).
 */
import type {
  ChangedPage,
  PointMarker,
  RecoveryPointApi,
} from "../../../administration/recovery-points.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES, base64url, equalBytes, fromBase64url } from "../../../base/bytes.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import { formatDurationMs } from "../../../base/text/spellings.ts";
import { withoutExpired } from "../../../causality/expired.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { isManifest } from "../../../causality/large-value.ts";
import { maxHlc } from "../../../causality/lww.ts";
import { recordToJson } from "../../../causality/record-json.ts";
import { isLive } from "../../../causality/restore-plan.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { DEFAULT_BUCKET_PROPERTIES, type ExportedKey } from "../../../quorum/operation.ts";
import type { RequestGate } from "../../keys/request/request-gate.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { KeptScans } from "../listing/kept-scans.ts";
import type { ChangeFeed } from "../watching/change-feed.ts";
import { type FeedPosition, positionAt } from "../watching/changes-message.ts";
import { type ChangedState, ChangedStates, type NodeSpan } from "./changed-states.ts";
import { PointAnswers } from "./point-answers.ts";
import {
  POINT_QUESTION,
  POSITION,
  POSITIONS,
  type PointQuestion,
  type Positions,
} from "./point-messages.ts";
import { PointRound, tooOld } from "./point-round.ts";
import { Turns } from "../../../base/concurrency/turns.ts";

/** The clocks of two serving nodes differ by at most this many times `drift-max`. */
const CLOCK_DRIFTS_MAX = 3;

export class RecoveryPoints implements RecoveryPointApi {
  readonly #node: LocalNode;
  readonly #gate: RequestGate;
  readonly #answers: PointAnswers;

  constructor(node: LocalNode, gate: RequestGate, feed: ChangeFeed, kept: KeptScans) {
    this.#node = node;
    this.#gate = gate;
    this.#answers = new PointAnswers(node, feed, kept);
  }

  /** For another node. Throws `DecodeError`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    return this.#answers.answer(POINT_QUESTION.decode(body.slice()));
  }

  async begin(previous: string): Promise<PointMarker> {
    this.#gate.admit();
    const before = previous === "" ? undefined : this.#positionsIn(previous);
    const beganMs = Math.floor(this.#node.nowMs());
    const sinceMs = before?.beganMs ?? beganMs;
    this.#expectRecent(sinceMs);
    const round = new PointRound(this.#node, this.#answers);
    const members = [...round.view.planned.keys()];
    const earlier = new Map(before?.nodes.map(({ node, since, until }) => [node, until ?? since]));
    const question = (node: NodeId): PointQuestion => {
      const position = earlier.get(node);
      return position ? { kind: "positionAfter", earlier: position } : { kind: "position" };
    };
    const reached = await round.ask(members, question, POSITION.decode);
    if (!round.hasQuorums(reached, DEFAULT_BUCKET_PROPERTIES.n)) throw round.unavailable();
    const drained = await round.ask(
      reached.keys(),
      () => ({ kind: "drain" }),
      () => true,
    );
    const nodes = members.map((node) => ({
      node,
      since: earlier.get(node) ?? this.#positionBefore(sinceMs),
      until: drained.has(node) ? reached.get(node) : undefined,
    }));
    const { clusterId } = this.#node.identity;
    return {
      marker: markerOf({ clusterId, sinceMs, beganMs, nodes }),
      lifetimeMs: this.#lifetimeMs,
    };
  }

  async page(name: string, marker: string, after: Uint8Array): Promise<ChangedPage> {
    const { buckets } = this.#node;
    this.#gate.admit();
    buckets.fences.expectReadable(name);
    const bucket = buckets.served(name);
    if (!bucket.kind.isDurable)
      throw new HutchError("bad-request", `Cannot save the keys of "${name}": it is a cache`);
    const positions = this.#positionsIn(marker);
    const known = new Map(positions.nodes.map((one) => [one.node, one]));
    const spanOf = (node: NodeId): NodeSpan => ({
      since: known.get(node)?.since ?? this.#positionBefore(positions.sinceMs),
      // A snapshot must not precede the position to which its node advances.
      point: `${positions.beganMs}/${known.get(node)?.until?.sequence ?? ""}`,
    });
    const reliable = new Set(positions.nodes.flatMap(({ node, until }) => (until ? node : [])));
    const round = new PointRound(this.#node, this.#answers);
    const changes = new ChangedStates(round, bucket, positions.sinceMs);
    const states = await changes.read(after, spanOf, reliable);
    // Checked after the read, because tombstones may have been collected until then.
    this.#expectRecent(positions.sinceMs);
    // Expiries count as of the beginning, which may have been read from another node's clock.
    this.#node.time.trusted.expectPast(positions.beganMs - this.#skewMs);
    const nodes = positions.nodes.map((one) =>
      changes.lacks(one.node) ? { ...one, until: undefined } : one,
    );
    return this.#exported(states, { ...positions, nodes }, base64url(changes.end));
  }

  /** Expiries count as of the point's beginning. A replica's snapshot may be that old, and lack a later touch. */
  async #exported(
    states: readonly ChangedState[],
    positions: Positions,
    next: string,
  ): Promise<ChangedPage> {
    const { beganMs } = positions;
    const marker = markerOf(positions);
    const large: string[] = [];
    const head = { marker, next, keys: 0, tombstones: 0, large, writtenByMs: 0 };
    const keys: ExportedKey[] = [];
    const slice = Turns.of(this.#node.clock).begin();
    for (const { key, record: stored } of states) {
      if (slice.add(stored.length)) await slice.next();
      const record = withoutExpired(decodeStored(stored), beganMs);
      head.writtenByMs = Math.max(head.writtenByMs, wallMsOfHlc(maxHlc(record)) + 1);
      if (record.some(({ values }) => values.some(({ payload }) => isManifest(payload))))
        large.push(base64url(key));
      else {
        head[isLive(record, beganMs) ? "keys" : "tombstones"]++;
        keys.push({ key, record: recordToJson(record) });
      }
    }
    return { head, keys };
  }

  #positionsIn(marker: string): Positions {
    const positions = attempt(DecodeError, () =>
      POSITIONS.decode(fromBase64url(marker) ?? EMPTY_BYTES),
    );
    if (positions === undefined)
      throw new HutchError("bad-request", "Cannot use the marker: want one of POST /v1/backup");
    if (equalBytes(positions.clusterId, this.#node.identity.clusterId)) return positions;
    throw tooOld("the previous one is of another cluster");
  }

  #expectRecent(sinceMs: number): void {
    const ageMs = this.#node.nowMs() - sinceMs;
    if (ageMs < -this.#skewMs) throw tooOld("the clocks have been set back since the previous one");
    if (ageMs <= this.#lifetimeMs) return;
    const delay = formatDurationMs(this.#node.config.gcDelayMs);
    throw tooOld(`the previous one is too old, because tombstones are kept for ${delay}`);
  }

  /** For a node that has not told its position. */
  #positionBefore(ms: number): FeedPosition {
    return positionAt(Math.max(0, ms - this.#skewMs), 0);
  }

  get #skewMs(): number {
    return CLOCK_DRIFTS_MAX * this.#node.config.driftMaxMs;
  }

  get #lifetimeMs(): number {
    const { gcDelayMs } = this.#node.config;
    return Math.floor(Math.max(gcDelayMs - this.#skewMs, gcDelayMs / 4));
  }
}

function markerOf(positions: Positions): string {
  return base64url(POSITIONS.encode(positions));
}
