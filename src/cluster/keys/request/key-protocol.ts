/** How the keys of one kind of bucket (`quorum/bucket-kind.ts`) are read and written. */
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { Record } from "../../../causality/record.ts";
import type { ExplainAnswer } from "../../../administration/reports.ts";
import type { ReadRequest, ReadResult } from "../../../quorum/operation.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import type { CoordinatedWrite, PendingWrite } from "./pending-write.ts";

/** The caller has admitted the request (`request-gate.ts`), and counts a write until it has ended. */
export interface KeyProtocol extends Mechanism {
  /** Returns no promise if this node can respond at once. */
  read(place: KeyPlace, key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult>;
  /** True if a linearizable read finds no value, without any wait. */
  isKnownAbsent?(place: KeyPlace): boolean;
  write(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void;
  /** A write that another node has forwarded to this one. */
  writeForwarded(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void;
  /** Stores a record from a backup or an export. Returns false where a later write has come first. */
  import(place: KeyPlace, key: Uint8Array, record: Record): Promise<boolean>;
  explain(place: KeyPlace): Promise<ExplainAnswer>;
}
