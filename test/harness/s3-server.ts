/** A real S3 server on loopback: `rclone serve s3` over a temporary directory, with one bucket. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "./free-port.ts";
import type { WhyNot } from "./skips.ts";
import { lacking, pathOf } from "./prerequisites.ts";

const RCLONE = pathOf("rclone");
const START_MS_MAX = 20_000;

export const WHY_NO_S3: WhyNot = lacking("rclone");

export class S3Server {
  /** The directory that holds the objects of the bucket `backups`. */
  readonly objects: string;
  /** The variables that lead a command to this server. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #root: string;
  readonly #isVirtual: boolean;
  readonly #port = freePort();
  #child: Bun.Subprocess | undefined;

  private constructor(root: string, isVirtual: boolean) {
    this.#isVirtual = isVirtual;
    this.#root = root;
    this.objects = join(root, "backups");
    mkdirSync(this.objects);
    const endpoint = `http://127.0.0.1:${this.#port}`;
    this.environment = {
      AWS_ENDPOINT_URL: endpoint,
      AWS_ENDPOINT_URL_S3: endpoint,
      AWS_ACCESS_KEY_ID: "test-access",
      AWS_SECRET_ACCESS_KEY: "test-secret",
      AWS_SESSION_TOKEN: "",
    };
  }

  /**
   * @param parent of its directory
   * @param isVirtual takes the bucket from the host name instead of the path
   */
  static async start(parent = tmpdir(), { isVirtual = false } = {}): Promise<S3Server> {
    const server = new S3Server(mkdtempSync(join(parent, "hutch-s3-")), isVirtual);
    await server.resume();
    return server;
  }

  /**
   * Starts the process, also after `kill`. It sees within 50 ms what a test does to `objects`. With a cache time of 0,
   * rclone spins for every directory that it has seen, and requests soon take seconds.
   */
  async resume(): Promise<void> {
    const options = ["--auth-key", "test-access,test-secret", "--dir-cache-time", "50ms"];
    if (this.#isVirtual) options.push("--force-path-style=false");
    const address = ["--addr", `127.0.0.1:${this.#port}`, "--config", ""];
    this.#child = Bun.spawn([RCLONE!, "serve", "s3", this.#root, ...address, ...options], {
      stdio: ["ignore", "ignore", "ignore"],
    });
    const deadline = Date.now() + START_MS_MAX;
    while (!(await fetch(this.environment["AWS_ENDPOINT_URL"]!).catch(() => undefined))) {
      if (Date.now() > deadline) throw new Error("rclone does not answer");
      await Bun.sleep(20);
    }
  }

  async kill(): Promise<void> {
    this.#child?.kill("SIGKILL");
    await this.#child?.exited;
  }

  async stop(): Promise<void> {
    await this.kill();
    rmSync(this.#root, { recursive: true, force: true });
  }
}
