/** An image under runc, with the restrictions of `compose.yaml`: a read-only root, no capabilities and no new privileges. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../../test/harness/until.ts";
import { run } from "../programs.ts";

/** The fields of Docker's image configuration that the Dockerfile sets. */
export interface ImageConfig {
  readonly User: string;
  readonly Env: readonly string[];
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
  readonly WorkingDir: string;
  readonly Volumes: Readonly<Record<string, unknown>>;
  readonly StopSignal: string;
  readonly Healthcheck: { readonly Test: readonly string[] };
}

export interface ContainerOptions {
  /** It takes the bundle, the volume and runc's state. */
  readonly directory: string;
  /** The image's files. */
  readonly root: string;
  readonly image: ImageConfig;
  /** As `NAME=VALUE`. */
  readonly variables: readonly string[];
}

/** It also names the control group, which two drills must not share. */
const NAME = `hutch-drill-${process.pid}`;
/** The `stop_grace_period` of `compose.yaml`. */
const STOP_MS_MAX = 60_000;

export class Container {
  readonly #options: ContainerOptions;
  readonly #runc: readonly string[];

  private constructor(options: ContainerOptions) {
    this.#options = options;
    this.#runc = ["runc", `--root=${options.directory}/runc`];
  }

  static async create(options: ContainerOptions): Promise<Container> {
    const { directory, root, image } = options;
    // A new volume starts as a copy of the image's folder, with its owner and mode.
    await run(["cp", "-a", join(root, Object.keys(image.Volumes)[0]!), join(directory, "volume")]);
    writeFileSync(join(directory, "config.json"), JSON.stringify(runtimeConfig(options)));
    return new Container(options);
  }

  exec(words: readonly string[]): Promise<string> {
    return run([...this.#runc, "exec", NAME, ...words]);
  }

  /** Starts the container, runs `work` once it is healthy, and checks that its stop signal ends it with 0. */
  async during(work: () => Promise<void>): Promise<void> {
    const { directory, image } = this.#options;
    const child = Bun.spawn([...this.#runc, "run", `--bundle=${directory}`, NAME], {
      stdio: ["ignore", "inherit", "inherit"],
    });
    try {
      await eventually(async () => child.exitCode ?? this.exec(image.Healthcheck.Test.slice(1)));
      assert.equal(child.exitCode, null, "the container ended before it was healthy");
      await work();
      await run([...this.#runc, "kill", NAME, image.StopSignal]);
      const late = new Promise((resolve) =>
        setTimeout(resolve, STOP_MS_MAX, "still running").unref(),
      );
      assert.equal(await Promise.race([child.exited, late]), 0);
    } finally {
      if (child.exitCode === null) await run([...this.#runc, "delete", "--force", NAME]);
    }
  }
}

/** The `config.json` of the OCI runtime specification. The network namespace has only loopback. */
function runtimeConfig({ directory, root, image, variables }: ContainerOptions): object {
  const [uid, gid] = image.User.split(":").map(Number);
  const [volume] = Object.keys(image.Volumes);
  return {
    ociVersion: "1.0.2",
    root: { path: root, readonly: true },
    hostname: NAME,
    process: {
      user: { uid, gid },
      args: [...image.Entrypoint, ...image.Cmd],
      env: [...image.Env, ...variables],
      cwd: image.WorkingDir,
      capabilities: {},
      noNewPrivileges: true,
    },
    mounts: [
      { destination: "/proc", type: "proc", source: "proc" },
      { destination: "/dev", type: "tmpfs", source: "tmpfs", options: ["nosuid", "mode=755"] },
      { destination: "/sys", type: "sysfs", source: "sysfs", options: ["ro"] },
      { destination: volume, type: "bind", source: join(directory, "volume"), options: ["bind"] },
    ],
    linux: { namespaces: ["pid", "network", "ipc", "uts", "mount"].map((type) => ({ type })) },
  };
}
