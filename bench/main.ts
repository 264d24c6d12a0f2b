/** All benches, one after the other, each in a process of its own: bun run bench [NAME ...] [--OPTION ...]; options go to every bench named. */
import { Driver, type Suite } from "./support/driver.ts";
import { refuse } from "./support/options.ts";

/** The driver runs these. */
const SUITES: Readonly<Record<string, () => Promise<{ suite: Suite }>>> = {
  headline: () => import("./suites/headline.ts"),
  reference: () => import("./suites/reference.ts"),
  "request-path": () => import("./suites/request-path.ts"),
  stored: () => import("./suites/stored.ts"),
  builds: () => import("./suites/builds.ts"),
  strong: () => import("./suites/strong.ts"),
  "strong-reads": () => import("./suites/strong-reads.ts"),
  ycsb: () => import("./suites/ycsb.ts"),
  families: () => import("./suites/families.ts"),
  documents: () => import("./suites/documents.ts"),
  prefixes: () => import("./suites/prefixes.ts"),
};

/** These are programs of their own. */
const FILES: Readonly<Record<string, string>> = {
  kernels: "kernels",
  tables: "tables",
  store: "store",
  path: "path",
  http: "http",
  redis: "redis",
  collections: "collections",
  depth: "depth",
  soak: "soak",
  shapes: "shapes",
  overload: "overload",
  recovery: "recovery",
  churn: "churn",
  network: "network",
  availability: "availability",
  growth: "growth",
  large: "large",
  links: "links",
  nodes: "nodes",
  gossip: "gossip",
  sidecar: "sidecar",
  bodies: "worst-bodies",
  watch: "watch",
  cache: "cache",
  backup: "backup",
};

/** These names stand for another bench with these options. */
const PRESETS: Readonly<Record<string, string>> = {
  client: "sidecar --only calls",
  import: "backup --rows import --base none",
  scale: "store --records 10000000",
};

const words = process.argv.slice(2);
const firstOption = words.findIndex((word) => word.startsWith("--"));
const named = firstOption < 0 ? words : words.slice(0, firstOption);
const options = words.slice(named.length);
const known = Object.keys({ ...SUITES, ...FILES, ...PRESETS });
const unknown = named.filter((name) => !known.includes(name));
if (unknown.length > 0) refuse(`No bench "${unknown.join('", "')}": there are ${known.join(", ")}`);

const loadSuite = SUITES[named.join()];
if (loadSuite !== undefined) {
  await new Driver((await loadSuite()).suite, options).run();
  process.exit();
}

let current: Bun.Subprocess | undefined;
let isEnding = false;
for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.on(signal, () => {
    isEnding = true;
    current?.kill(signal);
  });

// The headline rewrites the README, so it runs only if it is named.
const all = known.filter((name) => name !== "headline" && !(name in PRESETS));
for (const wanted of named.length > 0 ? named : all) {
  if (isEnding) break;
  console.log(`\n=== ${wanted}${wanted in PRESETS ? `, which is ${PRESETS[wanted]}` : ""}`);
  const [name = wanted, ...preset] = PRESETS[wanted]?.split(" ") ?? [];
  const program =
    name in SUITES ? [import.meta.path, name] : [`${import.meta.dir}/${FILES[name]}.ts`];
  current = Bun.spawn([process.execPath, ...program, ...preset, ...options], {
    stdout: "inherit",
    stderr: "inherit",
  });
  if ((await current.exited) !== 0) process.exitCode = 1;
}
