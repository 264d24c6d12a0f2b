/** Programs that use `hutch/client` on Node, started with the variables of `app.env` as docs/deploy.md says. */
import assert from "node:assert/strict";
import { copyFileSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { ROOT } from "../programs.ts";
import type { Site } from "./site.ts";

type Program = Bun.Subprocess<"pipe", "pipe", "inherit">;

const UPLOAD_CHUNK_BYTES = 256 * 1024;
const UPLOAD_PAUSE_MS = 100;
/** An upload has passed the first MiB by then, so it is being streamed to its replicas. */
const UPLOAD_LEAD_MS = 2000;

function startProgram(site: Site, name: string): Program {
  const modules = join(site.folder, "node_modules");
  if (!existsSync(modules)) {
    mkdirSync(modules);
    symlinkSync(ROOT, join(modules, "hutch"));
    writeFileSync(join(site.folder, "package.json"), '{ "type": "module" }');
  }
  const path = join(site.folder, name);
  copyFileSync(join(import.meta.dir, name), path);
  const command = site.commandOf(["node", "--env-file=deploy/operator/app.env", path]);
  return Bun.spawn(command, { stdio: ["pipe", "pipe", "inherit"] });
}

export class Application {
  readonly #program: Program;
  readonly #lines: AsyncIterator<string, undefined>;

  constructor(site: Site) {
    this.#program = startProgram(site, "app.js");
    this.#lines = createInterface(Readable.from(this.#program.stdout))[Symbol.asyncIterator]();
  }

  async #nextLine(): Promise<string> {
    return (await this.#lines.next()).value ?? "the application has ended";
  }

  /** Waits for the first acknowledged write. */
  async awaitFirstWrite(): Promise<void> {
    const line = await Promise.race([this.#nextLine(), Bun.sleep(30_000)]);
    assert.equal(line, "writing", "The application has no acknowledged write");
  }

  /** Stops the application, and returns its figures. @throws if a call failed or a write is lost */
  async stop(): Promise<string> {
    await this.#program.stdin.end();
    const { calls, failed, slowestMs, acknowledged, lost } = JSON.parse(await this.#nextLine());
    const figures =
      `${failed} of ${calls} calls failed, the slowest took ${slowestMs} ms; ` +
      `${lost} of ${acknowledged} acknowledged writes are lost`;
    assert(failed === 0 && lost === 0, figures);
    return figures;
  }
}

/** Keeps one upload going for as long as `action` takes. @throws unless the value is stored whole */
export async function duringUpload(site: Site, action: () => Promise<void>): Promise<void> {
  const program = startProgram(site, "upload.js");
  const hash = new Bun.CryptoHasher("sha256");
  let isGoingOn = true;
  const feed = async (): Promise<void> => {
    while (isGoingOn && program.exitCode === null) {
      const chunk = crypto.getRandomValues(new Uint8Array(UPLOAD_CHUNK_BYTES));
      hash.update(chunk);
      await program.stdin.write(chunk);
      await Bun.sleep(UPLOAD_PAUSE_MS);
    }
    await program.stdin.end();
  };
  const acting = Bun.sleep(UPLOAD_LEAD_MS).then(action);
  await Promise.all([feed(), acting.finally(() => (isGoingOn = false))]);
  assert.equal((await program.stdout.text()).trim(), hash.digest("hex"), "The upload was cut");
}
