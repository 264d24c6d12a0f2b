/**
 * Whether someone has chosen the kind of a bucket. Where nobody has, the first Redis write makes it strong
 * (`clients/redis-databases.ts`).
 *
 * A choice is any of `CHOOSING` among the explicit properties, even with its default value, so `--strong false` on
 * 0.11.0 is one. `links` stays explicit after the last link is removed.
 *
 * Invariant: `kindChosen` is stored only as `false` and beside `strong: true`, where it marks the automatic change.
 */
import { type BucketProperties, DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";

type Explicit = Partial<BucketProperties>;

const CHOOSING = ["strong", "conflicts", "consistency", "cache", "links"] as const;
export const AUTOMATICALLY_STRONG = { strong: true, kindChosen: false } as const satisfies Explicit;

export function isKindChosen(explicit: Explicit): boolean {
  return explicit.kindChosen ?? CHOOSING.some((name) => explicit[name] !== undefined);
}

/** The properties of a PUT. One that does not name the kind neither undoes a choice nor the automatic change. */
export function withKeptChoice(before: Explicit, said: Explicit): Explicit {
  if (said.kindChosen !== undefined || isKindChosen(said)) return said;
  if (before.kindChosen === false) return { ...said, ...AUTOMATICALLY_STRONG };
  const isOrdinaryByChoice = before.strong === false || before.links?.length === 0;
  return isOrdinaryByChoice ? { ...said, strong: false } : said;
}

/**
 * The explicit properties after a change. A backup and the response to a GET name all properties, so there
 * `kindChosen` says whether their default values are a choice.
 */
export function explicitAfter(before: Explicit, said: Explicit): Explicit {
  const { kindChosen, ...merged } = { ...before, ...said };
  if (said.kindChosen === false) return withoutChoice(merged);
  if (said.kindChosen === true) return { strong: false, ...merged };
  return kindChosen === undefined || isKindChosen(said) ? merged : { ...merged, kindChosen };
}

/** Another value than the default remains a choice, except for `strong`. */
function withoutChoice(explicit: Explicit): Explicit {
  const isDefault = (name: (typeof CHOOSING)[number]): boolean =>
    JSON.stringify(explicit[name]) === JSON.stringify(DEFAULT_BUCKET_PROPERTIES[name]);
  const unsaid: readonly string[] = CHOOSING.filter(isDefault);
  const { strong, ...rest }: Explicit = Object.fromEntries(
    Object.entries(explicit).filter(([name]) => !unsaid.includes(name)),
  );
  if (strong === undefined) return rest;
  return isKindChosen(rest) ? { ...rest, strong } : { ...rest, ...AUTOMATICALLY_STRONG };
}
