/** The load of the scaling advice in words, for `hutch scale` and the dashboard. */

const SIGNALS = {
  busy: "the utilisation of the request threads",
  requests: "the request rate",
  memory: "the memory use of the fullest node",
  disk: "the disk use of the fullest node",
  limits: "the cluster is outside its size limits, and the load",
} as const;

/** @param load 1 at the target */
export function loadPercent(load: number): string {
  return `${Math.round(load * 100)} %`;
}

/** `the request rate is 142 % of its target`. */
export function loadText(load: number, signal: keyof typeof SIGNALS): string {
  return `${SIGNALS[signal]} is ${loadPercent(load)} of its target`;
}
