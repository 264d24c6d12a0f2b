/**
 * Finds the state on which the replicas of a strong key agree. During a layout change there are several replica sets,
 * and agreement needs a majority in each. Nodes that are not serving, fallback nodes, and nodes that may have lost
 * their promises do not count.
 */

/** The replicas in each active layout. */
export type OwnerSets = readonly (readonly string[])[];

export function isMajority(sets: OwnerSets, counted: (owner: string) => boolean): boolean {
  return sets.every((owners) => {
    let count = 0;
    for (const owner of owners) if (counted(owner)) count++;
    return count * 2 > owners.length;
  });
}

/** The state of a key at one replica. */
export interface Told {
  readonly from: string;
  /** 0 if the replica has no value. */
  readonly counter: number;
  /** True if the replica has promised no term later than that of its state. */
  readonly vouches: boolean;
}

/** The state that a majority holds without having promised a later term; `undefined` if there is none. */
export function agreedOn<Answer extends Told>(
  sets: OwnerSets,
  answers: readonly Answer[],
): Answer | undefined {
  for (const answer of answers) if (isAgreed(sets, answers, answer.counter)) return answer;
  return undefined;
}

function isAgreed(sets: OwnerSets, answers: readonly Told[], counter: number): boolean {
  for (const owners of sets) {
    let count = 0;
    for (const owner of owners) if (hasVouched(owner, answers, counter)) count++;
    if (count * 2 <= owners.length) return false;
  }
  return true;
}

function hasVouched(owner: string, answers: readonly Told[], counter: number): boolean {
  for (const other of answers)
    if (other.from === owner && other.vouches && other.counter === counter) return true;
  return false;
}
