/**
 * One coordinator assigns at most one dot to a write with an `Idempotency-Key`: it stores the key with the write, and
 * replays the first response to a retry. Two coordinators may each assign one if they could not communicate, and a node
 * that has lost its data has a new actor.
 *
 * Every value is written by one operation, so two dots of one actor for one value mean that the write was applied
 * twice. The messages between nodes reveal dots that no client has seen.
 */
import type { DotBook } from "./dots.ts";
import { type History, type Violation, placeOf } from "./history.ts";

export function checkAtMostOnce(history: History, book: DotBook): Violation[] {
  return history.operations.flatMap((write) => {
    if (write.kind !== "put") return [];
    const byActor = Map.groupBy(book.dotsOf(write.value), (dot) => dot.split(".")[0]!);
    return [...byActor.values()]
      .filter((dots) => dots.length > 1)
      .map((dots) => ({
        invariant: "minted once",
        message:
          `#${write.id} ${write.client} put "${write.value}" was assigned a version more than once by one ` +
          `node: ${dots.join(" and ")}`,
        key: placeOf(write),
      }));
  });
}
