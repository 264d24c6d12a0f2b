/**
 * The newest protocol version of each member, including members that are down or have no link to this node.
 *
 *   the member's gossip record    announces the version of its latest process (`announcedIn`)
 *   the link's handshake          for a release that announces nothing
 *   the store                     the last announcement, for a member that was down when all other nodes restarted
 *   the stores of other nodes     the same, for a node that has joined since (`remembered-versions.ts`)
 *
 * Invariant: a version is known for one member at a time, and the record of a later process replaces it. A downgrade or
 * the join of an older node therefore makes `allSpeak` false again, as soon as gossip or the layout shows it.
 */
import { type Message, message, u8 } from "../../../base/encoding/message-table.ts";
import { type Member, type NodeId, announcedIn } from "../../../gossip/member.ts";
import { type Logger, unattended } from "../../../ports/logger.ts";
import { type Store, WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import { VERSIONS } from "../../peers/peer-protocol.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import type { NodeEvents } from "./node-events.ts";
import { HutchError } from "../../../base/errors.ts";
import {
  CAPABILITIES,
  type Capability,
  type RequiredCapability,
  lacks,
} from "../../peers/capabilities.ts";

/** By node id. A lost entry only makes a version unknown. */
export const ANNOUNCED = new OwnTable("announced/", {
  afterDamage: "dropped",
  afterRestore: "kept",
});
const ENTRY: Message<number> = message(u8, 1);
/** The entry of a member that announced a version once, and has since gone back to a release that does not. */
const DOWNGRADED = 0;
/** The newest protocol version of the releases that announce nothing. */
const UNANNOUNCED_VERSION_MAX = 5;

export interface Remembered {
  readonly id: NodeId;
  /** The stored entry, which may be `DOWNGRADED`. */
  readonly version: number;
}

interface Parts {
  readonly store: Store;
  readonly logger: Logger;
  readonly events: Pick<NodeEvents, "viewChanged">;
  readonly views: Pick<ViewHolder, "view">;
  readonly peers: Pick<Peers, "versionsOf">;
}

export class AnnouncedVersions {
  readonly #parts: Parts;
  /** The stored entries, at most one for each member. */
  readonly #entries: Map<NodeId, number>;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#entries = ANNOUNCED.load(parts.store, ENTRY);
    parts.events.viewChanged.on((changes) => {
      for (const { id, after } of changes) this.#changed(id, after);
    });
  }

  /** True if every member of the active layouts, up or down, is known to support `version`. Sends no message. */
  allHave(capability: Capability): boolean {
    return this.allSpeak(CAPABILITIES[capability].version);
  }

  /** True if a member, up or down, is known not to support it. */
  someLack(capability: Capability): boolean {
    return this.#parts.views.view.others.some((member) => lacks(this.of(member), capability));
  }

  allSpeak(version: number): boolean {
    for (const member of this.#parts.views.view.state.members.keys())
      if ((this.of(member) ?? 0) < version) return false;
    return true;
  }

  /** `expectMembers` by what is known now. */
  expectAll(capability: RequiredCapability, what: string = CAPABILITIES[capability].refused): void {
    const { version } = CAPABILITIES[capability];
    const { views, peers } = this.#parts;
    const versions = views.view.others.map((other) => ({
      name: views.view.nameOf(other),
      min: peers.versionsOf(other)?.min,
      max: this.of(other),
    }));
    // A member whose minimum is this version already holds such values, and admits no older node.
    if (versions.some(({ min = 0 }) => min >= version)) return;
    const old = versions.find(({ max }) => max !== undefined && max < version);
    if (old !== undefined)
      throw new HutchError(
        "not-implemented",
        `Cannot ${what} yet: node "${old.name}" runs an older version; upgrade it first`,
      );
    const silent = versions.find(({ max }) => max === undefined);
    if (silent !== undefined)
      throw new HutchError(
        "unavailable",
        `Cannot ${what} yet: node "${silent.name}" is down, and has not reported its version; ` +
          "start it, or remove it if it is lost",
      );
  }

  /** The newest protocol version that the member supports; `undefined` if that is not known. */
  of(member: NodeId): number | undefined {
    const { views, peers } = this.#parts;
    const { view } = views;
    if (member === view.self) return VERSIONS.max;
    const record = view.members.get(member)?.record;
    const announced = record && announcedIn(record);
    if (announced !== undefined) return announced;
    const linked = peers.versionsOf(member)?.max;
    const entry = this.#entries.get(member);
    // The handshake may be that of the process before the downgrade.
    if (entry === DOWNGRADED) return linked && Math.min(linked, UNANNOUNCED_VERSION_MAX);
    // A node that is still starting has not yet heard what the others know about the member.
    return linked ?? (view.isServing(view.self) ? entry : undefined);
  }

  /** The stored entries of the members of which this process has seen no gossip record. */
  remembered(): readonly Remembered[] {
    const { view } = this.#parts.views;
    if (!view.isServing(view.self)) return [];
    return view.others.flatMap((id) => {
      const version = this.#hasRecord(id) ? undefined : this.#entries.get(id);
      return version === undefined ? [] : [{ id, version }];
    });
  }

  /** Stores the entries of other nodes where this node knows nothing. The lowest wins, so a downgrade does. */
  adopt(entries: readonly Remembered[]): void {
    const { view } = this.#parts.views;
    for (const { id, version } of entries.toSorted((a, b) => a.version - b.version))
      if (view.planned.has(id) && !this.#hasRecord(id) && !this.#entries.has(id))
        this.#store(id, version);
  }

  #hasRecord(id: NodeId): boolean {
    return (this.#parts.views.view.members.get(id)?.record.version ?? 0) > 0;
  }

  #changed(id: NodeId, member: Member | undefined): void {
    if (id === this.#parts.views.view.self || member?.record.version === 0) return;
    const before = this.#entries.get(id);
    const unannounced = before === undefined ? undefined : DOWNGRADED;
    const entry = member && (announcedIn(member.record) ?? unannounced);
    if (entry !== before) this.#store(id, entry);
  }

  #store(id: NodeId, entry: number | undefined): void {
    if (entry === undefined) this.#entries.delete(id);
    else this.#entries.set(id, entry);
    const [key, batch] = [ANNOUNCED.key(id), new WriteBatch()];
    if (entry === undefined) batch.delete(key);
    else batch.put(key, ENTRY.encode(entry));
    const { logger, store } = this.#parts;
    void unattended(logger, "member_version_not_saved", () => store.apply(batch));
  }
}
