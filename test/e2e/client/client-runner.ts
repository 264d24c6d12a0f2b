/**
 * Runs the applications of `client-apps/`, which import `hutch/client` as an installed package does. An application
 * exports scenes by their titles. They pass if their process ends by itself, and prints nothing but those titles.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcess } from "../../harness/node-process.ts";

export const RUNTIMES = ["node", "bun"] as const;
export type Runtime = (typeof RUNTIMES)[number];

const APPLICATIONS = join(import.meta.dir, "client-apps");
/** A scene that deadlocks is killed after this time. */
const RUN_MS_MAX = 240_000;
let sceneCount = 0;

/**
 * @param given is passed to the scene, together with the `name` of an unused bucket
 * @param prefix a command that runs the application, such as `env`
 */
export function runScene(
  runtime: Runtime,
  file: string,
  title: string,
  given: object,
  prefix: readonly string[] = [],
): Promise<void> {
  return runScenes(runtime, file, [title], given, prefix);
}

async function runScenes(
  runtime: Runtime,
  file: string,
  titles: readonly string[],
  given: object,
  prefix: readonly string[] = [],
): Promise<void> {
  const program = runtime === "bun" ? process.execPath : "node";
  const inputs = titles.map((title) => [title, { name: `scene-${sceneCount++}`, ...given }]);
  const child = Bun.spawn(
    [
      ...prefix,
      program,
      join(APPLICATIONS, "main.mjs"),
      file,
      JSON.stringify(Object.fromEntries(inputs)),
    ],
    {
      env: { PATH: process.env["PATH"], BUN_BE_BUN: "1" },
      stderr: "pipe",
      timeout: RUN_MS_MAX,
      killSignal: "SIGKILL",
    },
  );
  const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect(`${stderr}${stdout}exit ${await child.exited}`).toBe(`${titles.join("\n")}\nexit 0`);
}

const titlesIn = (file: string): string[] => Object.keys(require(join(APPLICATIONS, file)).scenes);

interface SceneOptions {
  readonly runtimes?: readonly Runtime[];
  /** Default: `test`. Scenes that mostly wait take `test.concurrent`. */
  readonly declare?: (title: string, body: () => Promise<void>) => void;
}

/** Declares a test with a process of its own for each scene of an application on each runtime. */
export function testScenes(
  file: string,
  given: () => object | Promise<object>,
  { runtimes = RUNTIMES, declare = test }: SceneOptions = {},
): void {
  for (const title of titlesIn(file))
    for (const runtime of runtimes)
      declare(`on ${runtime}, ${title}`, async () => runScene(runtime, file, title, await given()));
}

/** Declares one test for each runtime, whose process runs all scenes. None of them may leave a global changed. */
export function testScenesInTurn(file: string, given: () => object): void {
  test.each(RUNTIMES)(`on %s, the scenes of ${file}`, (runtime) =>
    runScenes(runtime, file, titlesIn(file), given()),
  );
}

/** One node for the tests of a file. Its fields are set before the first test. */
export function sharedNode(): { url: string; socketUrl: string; directory: string } {
  const shared = { url: "", socketUrl: "", directory: "" };
  let node: NodeProcess | undefined;
  beforeAll(async () => {
    const directory = mkdtempSync(join(tmpdir(), "hutch-client-"));
    const socket = join(directory, "node.sock");
    Object.assign(shared, { directory, socketUrl: `unix:${socket}` });
    node = await NodeProcess.start(join(directory, "node"), { args: ["--socket", socket] });
    shared.url = node.url;
  });
  afterAll(async () => {
    await node?.end("SIGKILL");
    rmSync(shared.directory, { recursive: true, force: true });
  });
  return shared;
}
