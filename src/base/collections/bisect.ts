/**
 * Binary search: the number of the `count` positions that satisfy `holds`, which must be true for a prefix and false
 * after it.
 */
export function bisect(count: number, holds: (place: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
