/** All benches, one after the other, each in a process of its own: bun run bench [NAME ...] [--OPTION ...]; options go to every bench named. */
const FILES = {
  kernels: "kernels",
  store: "store",
  path: "path",
  http: "http",
  redis: "redis",
  "redis-limits": "redis-limits",
  latency: "latency",
  pauses: "pauses",
  scale: "scale",
  depth: "depth",
  soak: "soak",
  cluster: "cluster",
  reference: "reference",
  "request-path": "request-path",
  shapes: "shapes",
  overload: "overload",
  "catch-up": "catch-up",
  recovery: "recovery",
  churn: "churn",
  network: "network",
  "slow-node": "network",
  availability: "availability",
  growth: "growth",
  strong: "strong",
  large: "large",
  links: "links",
  distance: "distance",
  ycsb: "ycsb",
  kill: "cluster-kill",
  nodes: "nodes",
  gossip: "gossip",
  exchange: "exchange",
  ring: "ring",
  merkle: "merkle",
  client: "client",
  sidecar: "sidecar",
  bodies: "worst-bodies",
  watch: "watch",
  values: "values",
  cache: "cache",
  backup: "backup",
  import: "import",
} as const;

/** These names stand for another bench with these options. */
const PRESETS: Readonly<Record<string, string>> = {
  "slow-node":
    "--faults pauses --only hutch,etcd --kinds get,put,put-keyed,patch,incr,strong-put " +
    "--round-trips 0 --rate 60 --onset 5 --seconds 5 --rounds 5",
};

/** `bun run bench headline` runs those that the README cites, with these options. */
const HEADLINE: Readonly<Record<string, string>> = {
  reference: "--hold 5 --seconds 2",
  strong: "--only PUT,GET --seconds 2",
  shapes: "--rows user-ten,group-ten,get-100kb,put-100kb --on this,etcd --seconds 2 --warmup 3",
  soak: "--workload cluster --minutes 5 --pairs 3",
  availability: "",
  recovery: "--rows lost --against none",
};

const words = process.argv.slice(2);
const firstOption = words.findIndex((word) => word.startsWith("--"));
const named = firstOption < 0 ? words : words.slice(0, firstOption);
const isHeadline = named.join() === "headline";
const wanted = isHeadline ? Object.keys(HEADLINE) : named;
const options = firstOption < 0 ? [] : words.slice(firstOption);
const unknown = wanted.filter((name) => !(name in FILES));
if (unknown.length > 0) {
  console.log(`No bench "${unknown.join('", "')}": there are ${Object.keys(FILES).join(", ")}`);
  process.exit(64);
}

let current: Bun.Subprocess | undefined;
let isEnding = false;
for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.on(signal, () => {
    isEnding = true;
    current?.kill(signal);
  });

for (const [name, file] of Object.entries(FILES)) {
  if (isEnding || (wanted.length > 0 && !wanted.includes(name))) continue;
  console.log(`\n=== ${name}`);
  const preset = (isHeadline ? HEADLINE : PRESETS)[name]?.match(/\S+/g) ?? [];
  current = Bun.spawn([process.execPath, `${import.meta.dir}/${file}.ts`, ...preset, ...options], {
    stdout: "inherit",
    stderr: "inherit",
  });
  if ((await current.exited) !== 0) process.exitCode = 1;
}
