/**
 * The programs and libraries that real tests and drills need: how each is found, and which packages have it.
 *
 * Invariant: `scripts/prerequisites.ts` installs a row until `pathOf` finds it, and tests ask the same function.
 * So no test lacks a program after a successful installation.
 */
import { existsSync } from "node:fs";
import { homedir, machine } from "node:os";
import { isAbsolute, join } from "node:path";

export const CACHE: string = join(
  process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"),
  "hutch",
);

export interface Source {
  readonly kind: "debian" | "unpacked" | "conda";
  readonly packages: readonly string[];
}

export interface Prerequisite {
  /** They are tried in this order. A row without a source comes with the machine, as the README says. */
  readonly sources: readonly Source[];
  /** Programs or absolute paths, of which one suffices. The default is the row's name. */
  readonly files?: readonly string[];
  /** The environment variable that replaces `files`. */
  readonly variable?: string;
  /** With these arguments a usable program succeeds, and prints `shows`. */
  readonly trial?: readonly string[];
  readonly shows?: string;
}

const debian = (...packages: string[]): Source => ({ kind: "debian", packages });
/** A Debian package that is only unpacked into the cache, because its installation would open a public port. */
const unpacked = (name: string): Source => ({ kind: "unpacked", packages: [name] });
const conda = (...packages: string[]): Source => ({ kind: "conda", packages });

const LIBRARY_FOLDERS = [
  `/usr/lib/${machine().replace("arm64", "aarch64")}-linux-gnu`,
  "/usr/lib",
  "/usr/lib64",
  "/usr/local/lib",
];
const TRIAL_MS_MAX = 60_000;

export const FOR_TESTS = {
  bash: { sources: [debian("bash")] },
  caddy: { sources: [unpacked("caddy")], trial: ["version"] },
  cc: { sources: [debian("gcc", "libc6-dev")], files: ["cc", "gcc", "clang"] },
  chromium: {
    sources: [debian("chromium")],
    files: [
      "chromium",
      "chromium-browser",
      "google-chrome",
      "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
    ],
    variable: "HUTCH_CHROMIUM",
  },
  chrt: { sources: [debian("util-linux")] },
  curl: { sources: [debian("curl")] },
  ffmpeg: { sources: [debian("ffmpeg")] },
  fish: { sources: [debian("fish")] },
  haproxy: { sources: [unpacked("haproxy")], trial: ["-v"] },
  ip: { sources: [debian("iproute2")] },
  jq: { sources: [debian("jq")] },
  kubectl: { sources: [conda("kubernetes-client=1.34")] },
  libfaketime: {
    sources: [debian("libfaketime")],
    files: LIBRARY_FOLDERS.flatMap((folder) =>
      ["faketime", ""].map((below) => join(folder, below, "libfaketime.so.1")),
    ),
  },
  "mkfs.ext4": { sources: [debian("e2fsprogs")] },
  mount: { sources: [debian("mount")] },
  nft: { sources: [debian("nftables")] },
  nginx: { sources: [unpacked("nginx"), conda("nginx")], trial: ["-v"] },
  node: { sources: [] },
  npm: { sources: [] },
  nsenter: { sources: [debian("util-linux")] },
  openssl: { sources: [debian("openssl")] },
  phpredis: { sources: [debian("php-cli", "php-redis")], files: ["php"], trial: ["--ri", "redis"] },
  prlimit: { sources: [debian("util-linux")] },
  // Since Debian 13 and Ubuntu 24.04 it has a package of its own.
  promtool: { sources: [unpacked("prometheus"), unpacked("promtool")], trial: ["--version"] },
  python3: { sources: [debian("python3")] },
  "python3-requests": {
    sources: [debian("python3-requests"), conda("python", "requests")],
    files: ["python3", "/usr/bin/python3"],
    variable: "HUTCH_PYTHON",
    trial: ["-c", "import requests"],
  },
  // Debian's version precedes 1.65, which brought the S3 server.
  rclone: {
    sources: [conda("rclone=1.73"), conda("rclone")],
    variable: "HUTCH_RCLONE",
    trial: ["serve", "s3", "--help"],
    shows: "--auth-key",
  },
  "redis-server": { sources: [debian("redis-server"), conda("redis-server=7.2")] },
  seaweedfs: { sources: [conda("seaweedfs=4.18")], files: ["weed"], variable: "HUTCH_WEED" },
  setpriv: { sources: [debian("util-linux")] },
  sh: { sources: [] },
  strace: { sources: [debian("strace")] },
  "systemd-analyze": { sources: [debian("systemd")] },
  tc: { sources: [debian("iproute2")] },
  traefik: { sources: [conda("traefik=3.7"), conda("traefik")], trial: ["version"] },
  unshare: { sources: [debian("util-linux")] },
  zsh: { sources: [debian("zsh")] },
} satisfies Record<string, Prerequisite>;

/** The nightly run adds the rows of the drills. */
export const PREREQUISITES = {
  ...FOR_TESTS,
  // Its default network backend, netavark, is only recommended.
  buildah: { sources: [debian("--install-recommends", "buildah")] },
  kvrocks: { sources: [conda("kvrocks")] },
  "valkey-server": { sources: [conda("valkey-server")] },
  busybox: { sources: [debian("busybox")] },
  "debian-archive-keyring": {
    sources: [debian("debian-archive-keyring")],
    files: ["/usr/share/keyrings/debian-archive-keyring.gpg"],
  },
  debootstrap: { sources: [debian("debootstrap")] },
  "docker-compose": {
    sources: [conda("docker-compose")],
    files: [join(folderOf("docker-compose"), "bin", "docker-compose")],
  },
  "g++": { sources: [debian("g++")] },
  go: { sources: [debian("golang-go")] },
  kubernetes: {
    sources: [conda("kubernetes-server=1.34", "kubernetes-client=1.34", "etcd")],
    files: [join(folderOf("kubernetes"), "bin", "kube-apiserver")],
  },
  "libc6-arm64-cross": {
    sources: [debian("libc6-arm64-cross")],
    files: ["/usr/aarch64-linux-gnu/lib/libc.so.6"],
  },
  musl: { sources: [debian("musl")], files: ["/lib/ld-musl-x86_64.so.1"] },
  prometheus: { sources: [unpacked("prometheus")], trial: ["--version"] },
  "qemu-aarch64": { sources: [debian("qemu-user")] },
  runc: { sources: [debian("runc")] },
  ssh: { sources: [debian("openssh-client")] },
  "systemd-nspawn": { sources: [debian("systemd-container")] },
} satisfies Record<string, Prerequisite>;

export type PrerequisiteName = keyof typeof PREREQUISITES;

/** Returns the reason for a skip if one of `names` is missing. */
export function lacking(...names: readonly PrerequisiteName[]): string | undefined {
  const missing = names.filter((name) => pathOf(name) === undefined);
  return missing.length === 0 ? undefined : `needs ${missing.join(", ")}`;
}

/** @throws Error if it is missing */
export function required(name: PrerequisiteName): string {
  const path = pathOf(name);
  if (path === undefined)
    throw new Error(`Cannot find ${name}: \`bun run prerequisites ${name}\` installs it`);
  return path;
}

/** Looks on the `PATH`, and then in the cache. */
export function pathOf(name: PrerequisiteName): string | undefined {
  const row: Prerequisite | undefined = PREREQUISITES[name];
  if (row === undefined)
    throw new Error(`Cannot look for "${name}": add its row to ${import.meta.path}`);
  const chosen = row.variable && process.env[row.variable];
  const folders = ["bin", "sbin", "usr/bin", "usr/sbin"].map((below) =>
    join(folderOf(name), below),
  );
  // Debian leaves this off the `PATH` of an ordinary user.
  folders.push("/usr/sbin");
  const placesOf = (file: string): string[] =>
    isAbsolute(file)
      ? [file]
      : [Bun.which(file) ?? "", ...folders.map((folder) => join(folder, file))];
  const files = chosen ? [chosen] : (row.files ?? [name]);
  return files.flatMap(placesOf).find((path) => existsSync(path) && isUsable(path, row));
}

/** The folder of a row that is not installed into the system. */
export function folderOf(name: string): string {
  return join(CACHE, "programs", name);
}

function isUsable(path: string, { trial, shows = "" }: Prerequisite): boolean {
  if (trial === undefined) return true;
  const { success, stdout } = Bun.spawnSync([path, ...trial], { timeout: TRIAL_MS_MAX });
  return success && stdout.toString().includes(shows);
}
