/**
 * The initial parts of a CRDT are those that a `replace` has made of a whole JSON value (`replace-parts.ts`). They are
 * ordinary parts (`parts.ts`), but their dots belong to an actor of their own, which is derived from the writer's.
 *
 *   node id   ff ff ff ff | CRC-32 of the writer's node id            incarnation   the writer's
 *
 * Invariant (counted once): of the initial parts of one counter, only the newest counts. No increment continues their
 * totals, so a value that two coordinators have written is not added up, and every increment is added to it.
 *
 * JSON does not tell whether a number is a counter, or a list is a set. A field that has only initial parts may
 * therefore still become a register (`change-parts.ts`).
 */
import { utf8 } from "../base/bytes.ts";
import { crc32 } from "../kernels/kernels.ts";
import { type Actor, incarnationOf, joinActor, nodeOf } from "./actor.ts";

const MARK = "ffffffff";

export function initialActorOf(writer: Actor): Actor {
  return joinActor(initialNodeOf(nodeOf(writer)), incarnationOf(writer));
}

export function initialNodeOf(node: string): string {
  return MARK + (crc32(utf8(node)) >>> 0).toString(16).padStart(8, "0");
}

export function isInitial({ actor }: { readonly actor: Actor }): boolean {
  return actor.startsWith(MARK);
}
