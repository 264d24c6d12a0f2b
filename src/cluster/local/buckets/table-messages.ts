/** The messages in which two nodes compare their bucket tables (`node/bucket-exchange.ts`). */
import {
  type Message,
  answers,
  between,
  list,
  message,
  struct,
  u16,
  u32,
  u8,
  variants,
} from "../../../base/encoding/message-table.ts";
import { entries } from "./bucket-entry.ts";
import { FANOUT, LEAF_COUNT } from "./bucket-table.ts";

/** More than any table has entries. */
const HASHES_MAX = 1 << 24;
const hashes = list(u32, HASHES_MAX);

const NEWS_FORMAT = 0;
/** The topic `buckets`. */
export const BUCKET_NEWS = message(entries, NEWS_FORMAT);

/** The topic `table`. */
export const TABLE_QUESTION = message(
  variants(
    {
      branches: [1, struct({})],
      leaves: [2, struct({ branches: list(between(u8, 0, FANOUT - 1, "branch"), FANOUT) })],
      /** `hashes` are those of the sender's entries in these leaves. */
      entries: [
        3,
        struct({ leaves: list(between(u16, 0, LEAF_COUNT - 1, "leaf"), FANOUT), hashes }),
      ],
    },
    "question about the bucket table",
  ),
);
export type TableQuestion = ReturnType<typeof TABLE_QUESTION.decode>;

/** The response to `branches` and `leaves`: the hashes of the children of each tree node that was asked for. */
export const TABLE_HASHES: Message<readonly (readonly number[])[]> = message(
  list(answers(u32, FANOUT), FANOUT),
);
/** The response to `entries`: the entries that the sender lacks, and the hashes of those that the receiver lacks. */
export const TABLE_DIFFERENCE = message(struct({ entries, wanted: hashes }));
