/** This syntax has a file of its own, because Node 20 cannot parse it. */
export async function failWhileHolding(locks, key) {
  await using lease = await locks.lease(key);
  throw new Error(`The work failed with token ${lease.fencingToken}`);
}
