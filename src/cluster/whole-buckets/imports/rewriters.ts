/**
 * The actors under which restores and imports write saved values anew (`causality/rewritten-state.ts`). They share one,
 * because each further actor stays in the version vector of its key.
 *
 * Invariant: a rewrite has read all earlier versions of its actor in its key, which its own version supersedes. It
 * reads a quorum of primary replicas, so it may share the actor only with rewrites that such a quorum has stored. The
 * actor therefore ends with a write that fails, and a concurrent rewrite of the same key gets one of its own.
 */
import { hex } from "../../../base/bytes.ts";
import type { Actor } from "../../../causality/actor.ts";
import type { NativeActors } from "../../local/node/native-actors.ts";
import type { ReplicaName } from "../../local/replica/replica-name.ts";

export class Rewriters {
  readonly #actors: NativeActors;
  readonly #name: ReplicaName;
  /** The keys that are being rewritten under a shared actor, at most one for each running call. */
  readonly #busy = new Set<string>();
  /** It also ends with the node's own actor, whose clock may have been set back. */
  #shared: { readonly actor: Actor; readonly own: Actor } | undefined;

  constructor(actors: NativeActors, name: ReplicaName) {
    this.#actors = actors;
    this.#name = name;
  }

  /** @param rewrite reads the key, and then writes it */
  async run<T>(bucket: string, key: Uint8Array, rewrite: (actor: Actor) => Promise<T>): Promise<T> {
    const place = `${bucket}/${hex(key)}`;
    if (this.#busy.has(place)) return rewrite(this.#actors.newRewriter());
    const own = this.#name.actor;
    if (this.#shared?.own !== own) this.#shared = { actor: this.#actors.newRewriter(), own };
    this.#busy.add(place);
    try {
      return await rewrite(this.#shared.actor);
    } finally {
      this.#busy.delete(place);
    }
  }

  /** After a write that only some replicas may have. */
  renew(): void {
    this.#shared = undefined;
  }
}
