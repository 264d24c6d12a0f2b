/**
 * The protocol versions of the members, for the features that wait for the end of a rolling upgrade. A member announces
 * its version in its gossip record and in the handshake of a link. No version is stored, so a member that has been down
 * since the whole cluster was stopped blocks no feature. Nor does one that is too old to be given a link.
 */
import { HutchError } from "../../../base/errors.ts";
import { type NodeId, announcedIn } from "../../../gossip/member.ts";
import { type Capability, has } from "../../peers/capabilities.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import { VERSIONS } from "../../peers/peer-protocol.ts";
import type { ViewHolder } from "../view/view-holder.ts";

export class MemberVersions {
  readonly #views: Pick<ViewHolder, "view">;
  readonly #peers: Pick<Peers, "versionsOf">;

  constructor(views: Pick<ViewHolder, "view">, peers: Pick<Peers, "versionsOf">) {
    this.#views = views;
    this.#peers = peers;
  }

  /** The newest protocol version that the member supports; `undefined` if that is not known. */
  of(member: NodeId): number | undefined {
    const { view } = this.#views;
    if (member === view.self) return VERSIONS.max;
    const record = view.members.get(member)?.record;
    return (record && announcedIn(record)) ?? this.#peers.versionsOf(member)?.max;
  }

  /** A member of the previous release, up or down, that does not have the capability. Sends no message. */
  oneWithout(capability: Capability): NodeId | undefined {
    return this.#views.view.others.find((member) => {
      const version = this.of(member) ?? 0;
      return version >= VERSIONS.min && !has(version, capability);
    });
  }

  /**
   * @param what the requested action, for the message: "make the bucket strong"
   * @throws HutchError `not-implemented`
   */
  expectAll(capability: Capability, what: string): void {
    const older = this.oneWithout(capability);
    if (older === undefined) return;
    throw new HutchError(
      "not-implemented",
      `Cannot ${what} yet: node "${this.#views.view.nameOf(older)}" runs an older version; upgrade it first`,
    );
  }
}
