/**
 * `bun run drill:image`: builds `ops/docker/Dockerfile` with buildah, runs the image with runc, and
 * has Docker Compose check `compose.yaml`. It needs root.
 *
 * No registry of images is used. Both base images are made from a Debian root of `debootstrap`,
 * which stays in the user's cache; the build stage also gets the Bun that runs this script.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { debianRoot } from "./debian-root.ts";
import { Container, type ImageConfig } from "./image/container.ts";
import { DOCKERFILE, instructions } from "./image/dockerfile.ts";
import { cannotRun, condaPrograms, needs, ROOT, run } from "./programs.ts";
import { eventually } from "../../test/harness/until.ts";
import { EXCUSES } from "../../test/harness/excuses.ts";

needs("buildah", "runc", "debootstrap", "unshare");
if (process.getuid?.() !== 0) cannotRun(`${EXCUSES.namespaces}: this user is not root`);
if (Bun.spawnSync(["unshare", "--mount", "--pid", "--net", "--fork", "true"]).exitCode !== 0)
  cannotRun(`${EXCUSES.namespaces}: CAP_SYS_ADMIN is missing`);

const compose = condaPrograms("docker-compose");
const directory = mkdtempSync(join(tmpdir(), "hutch-image-"));
/** vfs works on every file system, and leaves no mount behind. */
const STORAGE = [
  "--storage-driver=vfs",
  `--root=${directory}/images`,
  `--runroot=${directory}/run`,
];
const buildah = async (...words: readonly string[]): Promise<string> =>
  (await run(["buildah", ...STORAGE, ...words], { cwd: ROOT })).trim();

try {
  await checkCompose();
  await makeBaseImages(await debianRoot("image-root"));
  await buildImage();
  await runImage();
  console.log("the image drill passed");
} finally {
  rmSync(directory, { recursive: true, force: true });
}

async function checkCompose(): Promise<void> {
  const words = ["-f", "ops/docker/compose.yaml", "config", "--format=json"];
  const { services } = JSON.parse(
    await run([join(compose, "docker-compose"), ...words], { cwd: ROOT }),
  );
  assert.deepEqual(Object.keys(services), ["n1", "n2", "n3"]);
  assert.equal(join(services.n1.build.context, services.n1.build.dockerfile), DOCKERFILE);
  console.log("Docker Compose accepts compose.yaml");
}

async function makeBaseImages(root: string): Promise<void> {
  const [bunImage, debianImage] = instructions()
    .filter(([name]) => name === "FROM")
    .map(([, rest]) => rest.split(" ")[0]!);
  const base = await buildah("from", "scratch");
  await buildah("copy", base, root, "/");
  await buildah(
    "config",
    "--env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    base,
  );
  await buildah("commit", "--format=docker", base, debianImage!);
  await buildah("copy", base, process.execPath, "/usr/local/bin/bun");
  // `bun install` has to trust what it trusts on this machine.
  const authorities = process.env["NODE_EXTRA_CA_CERTS"];
  if (authorities) {
    await buildah("copy", base, authorities, "/etc/extra-ca.pem");
    await buildah("config", "--env=NODE_EXTRA_CA_CERTS=/etc/extra-ca.pem", base);
  }
  await buildah("commit", "--format=docker", "--rm", base, bunImage!);
}

async function buildImage(): Promise<void> {
  console.log("building the image");
  const options = ["--pull=never", "--format=docker", "--isolation=chroot", "--network=host"];
  await buildah("build", ...options, "-f", DOCKERFILE, "-t", "hutch", ".");
}

/** It runs twice on one volume, with the variables of the `docker run` in `installation.md`. */
async function runImage(): Promise<void> {
  const image: ImageConfig = JSON.parse(await buildah("inspect", "--type=image", "hutch")).Docker
    .config;
  const root = await buildah("mount", await buildah("from", "--pull=never", "hutch"));
  const command = /^docker run .*/m.exec(
    readFileSync(join(ROOT, "docs/reference/installation.md"), "utf8"),
  )![0];
  const variables = [...command.matchAll(/-e (\S+)/g)].map(([, variable]) => variable!);
  const container = await Container.create({ directory, root, image, variables });
  const hutch = (...words: readonly string[]): Promise<string> =>
    container.exec([...image.Entrypoint, ...words]);
  await container.during(async () => {
    assert.equal(await container.exec(["id", "-un"]), "hutch\n");
    await assert.rejects(container.exec(["touch", "/tmp/file"]), /Read-only file system/);
    await eventually(() => hutch("put", "demo/k", "kept"));
  });
  await container.during(async () =>
    assert.equal(await eventually(() => hutch("get", "demo/k")), "kept"),
  );
  console.log(
    `the image runs as ${image.User} on a read-only root, and keeps a value over a restart`,
  );
}
