/** What linked clusters say to each other, and what a node keeps of a link. */
import fc from "fast-check";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { parseLinkTokens } from "../../src/cli/console/link-tokens.ts";
import { CURSORS } from "../../src/cluster/links/link-cursors.ts";
import * as message from "../../src/cluster/links/link-messages.ts";
import { INTACT, OWNERS_QUESTION } from "../../src/cluster/links/owners-word.ts";
import { RESTORED_AT } from "../../src/cluster/links/restored.ts";
import { bytes, whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder, REFUSED } from "./decoder.ts";

const id = fc.uint8Array({ minLength: 16, maxLength: 16 });
const key = fc.uint8Array({ minLength: 1, maxLength: 12 });
const offered = fc.record({ key, newest: whole, digest: id });
const ask: fc.Arbitrary<message.LinkAsk> = fc.oneof(
  fc.record({ kind: fc.constant("greet" as const), looks: fc.boolean() }),
  fc.record({ kind: fc.constant("offer" as const), keys: fc.array(offered, { maxLength: 3 }) }),
  fc.record({
    kind: fc.constant("store" as const),
    states: fc.array(fc.record({ key, record: bytes }), { maxLength: 3 }),
  }),
  fc.record({ kind: fc.constant("version" as const), covered: fc.array(id, { maxLength: 3 }) }),
  fc.record({ kind: fc.constant("read" as const), key }),
  fc.record({ kind: fc.constant("forget" as const), keys: fc.array(offered, { maxLength: 3 }) }),
);
const greeting = fc.record({
  cluster: id,
  name: fc.constantFrom("eu", "us"),
  nowMs: whole,
  conflicts: fc.constantFrom("siblings" as const, "lww" as const),
  holds: fc.constantFrom("unsaid" as const, "nothing" as const, "something" as const),
  links: fc.array(id, { maxLength: 3 }),
});
const state = fc.record({ internalKey: bytes, newest: whole, digest: id });

const row = <T>(
  name: string,
  covers: string,
  { encode, decode }: { encode(value: T): Uint8Array; decode(input: Uint8Array): T },
  valid: fc.Arbitrary<T>,
): Decoder =>
  decoder({
    name,
    covers: [`cluster/links/${covers}`],
    valid: valid.map(encode),
    decode,
    encode,
    refusals: ["decode"],
  });

export const LINK_DECODERS: readonly Decoder[] = [
  row(
    "question of a linked cluster",
    "link-messages.ts LINK_QUESTION",
    message.LINK_QUESTION,
    fc.record({ cluster: id, readAtMs: whole, ask }),
  ),
  row(
    "version of a linked cluster",
    "link-messages.ts LINKED_VERSION",
    message.LINKED_VERSION,
    fc.nat(255),
  ),
  row("greeting", "link-messages.ts GREETING", message.GREETING, greeting),
  row(
    "words on offered states",
    "link-messages.ts linkWords",
    message.linkWords(2),
    fc.constant(["same", "other"] as const),
  ),
  row(
    "outcomes of states that were sent",
    "link-messages.ts linkOutcomes",
    message.linkOutcomes(2),
    fc.constant(["stored", "later"] as const),
  ),
  row(
    "copy of a key at another cluster",
    "link-messages.ts LINKED_COPY",
    message.LINKED_COPY,
    fc.option(bytes, { nil: undefined }),
  ),
  row(
    "question to the owners of linked keys",
    "owners-word.ts OWNERS_QUESTION",
    OWNERS_QUESTION,
    fc.oneof(
      fc.record({
        kind: fc.constant("states" as const),
        states: fc.array(state, { maxLength: 3 }),
      }),
      fc.record({ kind: fc.constant("intact" as const) }),
    ),
  ),
  row("word of a node on its data", "owners-word.ts INTACT", INTACT, fc.boolean()),
  row("time of data that were put back", "restored.ts RESTORED_AT", RESTORED_AT, whole),
  row(
    "cursors of a link",
    "link-cursors.ts CURSORS",
    CURSORS,
    fc.record({
      cluster: id,
      since: whole,
      first: whole,
      all: whole,
      wholeDueMs: whole,
      linkedVersion: fc.uint8Array({ maxLength: 1 }),
    }),
  ),
  decoder({
    name: "file of link tokens",
    covers: ["cli/console/link-tokens.ts"],
    valid: fc.constantFrom("us:7001 abc\n", "# eu\neu.example secret\n").map(utf8),
    decode: (input) => {
      const text = utf8Text(input);
      return text === undefined ? REFUSED : parseLinkTokens(text);
    },
    refusals: ["bad-config"],
  }),
];
