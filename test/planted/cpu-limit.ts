/** A planted bug may cause an endless loop. A limit of CPU time ends it, and is the same on a busy machine. */
export function withCpuLimit(seconds: number, command: readonly string[]): string[] {
  const limit = seconds === Infinity ? "unlimited" : Math.ceil(seconds);
  return ["sh", "-c", `ulimit -t ${limit} && exec "$@"`, "sh", ...command];
}
