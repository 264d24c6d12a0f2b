/** Suggests a correction for a typo: the word with the least edit distance, if that is small relative to its length. */

/** Two letters in the wrong order are likelier than one too many: `linsk` is `links`, not `link`. */
const SWAP = 0.9;
/** Longest name that is compared; a longer one gets no suggestion. */
const NAME_LENGTH_MAX = 64;

/** The candidate closest to `word`, at most a third of its letters away; `undefined` where none is. */
export function nearest(word: string, candidates: Iterable<string>): string | undefined {
  if (word.length > NAME_LENGTH_MAX) return undefined;
  let best: string | undefined;
  let bestDistance = Math.max(1, Math.floor(word.length / 3)) + 1;
  for (const candidate of candidates) {
    const distance = editDistance(
      word.toLowerCase().replaceAll("_", "-"),
      candidate.toLowerCase().replaceAll("_", "-"),
      SWAP,
    );
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** Letters that are missing, too many, wrong, or swapped with their neighbour; one row at a time. */
export function editDistance(source: string, target: string, swapCost = 1): number {
  let before: number[] = [];
  let row = Array.from({ length: target.length + 1 }, (_, index) => index);
  for (let i = 1; i <= source.length; i++) {
    const next = [i];
    for (let j = 1; j <= target.length; j++) {
      const substitution = row[j - 1]! + (source[i - 1] === target[j - 1] ? 0 : 1);
      const isSwapped = source[i - 1] === target[j - 2] && source[i - 2] === target[j - 1];
      const swap = i > 1 && j > 1 && isSwapped ? before[j - 2]! + swapCost : Infinity;
      next.push(Math.min(row[j]! + 1, next[j - 1]! + 1, substitution, swap));
    }
    before = row;
    row = next;
  }
  return row[target.length]!;
}
