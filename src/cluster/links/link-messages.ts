/**
 * The messages between two clusters about one bucket: the request and response bodies of `POST /v1/links/{bucket}`.
 *
 *   greet    identify yourself, and describe your bucket
 *   offer    do you have these states?                        one word for each
 *   store    store these states                               one outcome for each
 *   read     read this key from a quorum
 *   forget   may these tombstones be garbage-collected?       one word for each: `same` for yes, `later` for no
 *   version  the lowest one of you and those beyond you?      a cluster version
 *
 * Keys are sent without their partition, because the other cluster may have a different number of partitions.
 *
 * One route serves them all, so that a token can be restricted to buckets.
 */
import { equalBytes } from "../../base/bytes.ts";
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  answers,
  bytes,
  choice,
  flag,
  list,
  message,
  optional,
  raw,
  struct,
  text,
  u8,
  variants,
  varint,
  whole,
} from "../../base/encoding/message-table.ts";
import { COLLECT_KEYS_MAX } from "../repair/tombstones/collect-messages.ts";
import { CLUSTER_ID_BYTES } from "../peers/peer-protocol.ts";
import { LINKS_MAX } from "../local/buckets/property-rules.ts";

const VERSION = 1;
const NAME_BYTES_MAX = 256;
/** The maximum number of states that one message offers or sends. */
export const STATES_MAX = 1024;
/** A question for the version names at most this many clusters. That of a larger group stays unknown. */
export const COVERED_MAX = 64;

const clusterId = raw(CLUSTER_ID_BYTES);

/** The maximum length of any key. It is checked because the key becomes part of a key of the store. */
const KEY_BYTES_MAX = 1024;
const key: Field<Uint8Array> = {
  ...bytes,
  read: (reader) => {
    const found = bytes.read(reader);
    if (found.length > 0 && found.length <= KEY_BYTES_MAX) return found;
    throw new DecodeError(`Cannot read a key of ${found.length} bytes`);
  },
};

/** The summary of a state, without its record. */
const OFFERED = struct({
  key,
  /** The newest dot of a state without live values; 0 for all other states. */
  newest: varint,
  /** `stateDigest` of its record. */
  digest: raw(16),
});
export type Offered = ValueOf<typeof OFFERED>;

const STATE = struct({ key, record: bytes });
export type LinkedState = ValueOf<typeof STATE>;

const ASK = variants(
  {
    /** `looks`: also report whether the bucket is empty. */
    greet: [1, struct({ looks: flag })],
    offer: [2, struct({ keys: list(OFFERED, STATES_MAX) })],
    store: [3, struct({ states: list(STATE, STATES_MAX) })],
    read: [4, struct({ key })],
    forget: [5, struct({ keys: list(OFFERED, COLLECT_KEYS_MAX) })],
    // 6 and 7 are retired.
    /** `covered`: the clusters that are asked by another way, or have asked. */
    version: [8, struct({ covered: list(clusterId, COVERED_MAX) })],
  },
  "question of a linked cluster",
);
export type LinkAsk = ValueOf<typeof ASK>;

const QUESTION = struct({
  /** The id of the requesting cluster. */
  cluster: clusterId,
  /** The time at which the states were read, in Unix ms by the requester's clock. */
  readAtMs: whole,
  ask: ASK,
});
export type LinkQuestion = ValueOf<typeof QUESTION>;
export const LINK_QUESTION: Message<LinkQuestion> = message(QUESTION, VERSION);

const GREETING_FIELDS = struct({
  cluster: clusterId,
  name: text(NAME_BYTES_MAX),
  nowMs: whole,
  conflicts: choice(["siblings", "lww"] as const, "mode of conflicts"),
  /** Tombstones count as content. */
  holds: choice(["unsaid", "nothing", "something"] as const, "content"),
  /** The ids of the bucket's linked clusters, as far as they are known. */
  links: list(clusterId, LINKS_MAX),
});
export type Greeting = ValueOf<typeof GREETING_FIELDS>;
export const GREETING: Message<Greeting> = message(GREETING_FIELDS, VERSION);

export function names({ links }: Greeting, cluster: Uint8Array): boolean {
  return links.some((id) => equalBytes(id, cluster));
}

/**
 * Frozen: indexes are on the wire; append only.
 *
 *   same    a quorum of replicas has exactly this state
 *   gone    the state is dead, and the replicas have garbage-collected it
 *   other   they have another state, or none
 *   later   the answer is unknown for now
 */
const WORDS = ["same", "gone", "other", "later"] as const;
export type LinkWord = (typeof WORDS)[number];
export const linkWords = (count: number): Message<readonly LinkWord[]> =>
  message(answers(choice(WORDS, "word"), count), VERSION);

/** Frozen in the same way. `refused`: the state can never be stored. */
const OUTCOMES = ["stored", "later", "refused"] as const;
export type LinkOutcome = (typeof OUTCOMES)[number];
export const linkOutcomes = (count: number): Message<readonly LinkOutcome[]> =>
  message(answers(choice(OUTCOMES, "outcome"), count), VERSION);

export const UNKNOWN_VERSION = 0;
/** The highest version of a cluster that does not know the question `version`, and responds with HTTP 400. */
export const UNNAMED_VERSION = 17;
export const LINKED_VERSION: Message<number> = message(u8, VERSION);

export const LINKED_COPY: Message<Uint8Array | undefined> = message(optional(bytes), VERSION);
