/** The bytes that the peer links and downloads have carried. Each leaves a few bytes of garbage, at little CPU time. */
export const carried = { bytes: 0 };
