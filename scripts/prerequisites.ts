/**
 * `bun run prerequisites [--nightly] [--check] [NAME...]` installs the missing rows of
 * `test/harness/prerequisites.ts`: those of the tests, all with `--nightly`, or the named ones. `--check` only lists them.
 *
 * Each round tries the sources of every missing row. The script never raises its own privileges, and uses no
 * network if nothing is missing. It exits with 69 if a row stays missing.
 */
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import {
  folderOf,
  FOR_TESTS,
  pathOf,
  type PrerequisiteName,
  PREREQUISITES,
  type Source,
} from "../test/harness/prerequisites.ts";

/** The pause before each round. */
const PAUSES_MS = [0, 5_000, 30_000];
/** A command is stopped after this time, and its source fails. */
const COMMAND_MS_MAX = 5 * 60_000;
/** No command starts after this time. */
const INSTALLATION_MS_MAX = 15 * 60_000;
const ERROR_LINES = 5;
const APT = [
  "apt-get",
  "-qq",
  "--no-install-recommends",
  "-o",
  "Acquire::Retries=3",
  "-o",
  "DPkg::Lock::Timeout=120",
];

/** A failure that another round cannot mend. */
class Hopeless extends Error {}

export class Installer {
  readonly #endMs = performance.now() + INSTALLATION_MS_MAX;
  #isAptPrepared = false;
  #mayRetry = true;

  /** Returns a message for each row that stays missing. */
  install(names: readonly PrerequisiteName[], pausesMs: readonly number[] = PAUSES_MS): string[] {
    let failures: string[] = [];
    for (const pauseMs of pausesMs) {
      if (failures.length > 0)
        console.log(`${failures.join("\n")}\nTrying again in ${pauseMs / 1000} s.`);
      Bun.sleepSync(pauseMs);
      this.#isAptPrepared = false;
      this.#mayRetry = false;
      failures = names.flatMap((name) => this.#installRow(name) ?? []);
      if (failures.length === 0 || !this.#mayRetry) break;
    }
    return failures;
  }

  #installRow(name: PrerequisiteName): string | undefined {
    if (pathOf(name) !== undefined) return undefined;
    const lines = [`Cannot install ${name}: mend the cause below, or install it by hand`];
    for (const source of PREREQUISITES[name].sources) {
      const title = `${source.kind} ${source.packages.join(" ")}`;
      console.log(`installing ${name} (${title})`);
      try {
        this.#installFrom(source, folderOf(name));
        if (pathOf(name) !== undefined) return undefined;
        throw new Hopeless("it is installed, but the check of its row still fails");
      } catch (thrown) {
        if (!(thrown instanceof Error)) throw thrown;
        // A partial installation must not pass for a whole one.
        rmSync(folderOf(name), { recursive: true, force: true });
        this.#mayRetry ||= !(thrown instanceof Hopeless);
        lines.push(`${title}: ${thrown.message}`);
      }
    }
    if (lines.length === 1) lines.push("its row names no package");
    return lines.join("\n  ");
  }

  #installFrom({ kind, packages }: Source, folder: string): void {
    rmSync(folder, { recursive: true, force: true });
    if (kind === "debian") this.#changeSystem("install", packages);
    else if (kind === "unpacked") this.#unpack(packages, folder);
    else
      this.#run([
        "micromamba",
        "create",
        "-q",
        "-y",
        "-p",
        folder,
        "-c",
        "conda-forge",
        ...packages,
      ]);
  }

  /** Only the shared libraries of the package go into the system. */
  #unpack(packages: readonly string[], folder: string): void {
    this.#prepareApt();
    mkdirSync(folder, { recursive: true });
    this.#run([...APT, "download", ...packages], folder);
    for (const archive of readdirSync(folder).map((file) => join(folder, file))) {
      const wanted = this.#run(["dpkg-deb", "--field", archive, "Depends"]).trim().split(", ");
      const libraries = wanted.filter((each) => /^z?lib(?!js-)/.test(each));
      const plan = this.#run([...APT, "--simulate", "satisfy", "libc6", ...libraries]);
      if (/^Inst /m.test(plan)) this.#changeSystem("satisfy", libraries);
      this.#run(["dpkg-deb", "--extract", archive, folder]);
      rmSync(archive);
    }
  }

  #changeSystem(verb: "install" | "satisfy", packages: readonly string[]): void {
    if (process.getuid?.() !== 0)
      throw new Hopeless(`it needs root; run sudo apt-get ${verb} '${packages.join("' '")}'`);
    this.#prepareApt();
    this.#run([...APT, "--no-remove", verb, ...packages]);
  }

  /** Finishes an interrupted installation and refreshes the lists, once in each round. */
  #prepareApt(): void {
    if (this.#isAptPrepared || process.getuid?.() !== 0) return;
    this.#isAptPrepared = true;
    for (const words of [
      ["dpkg", "--configure", "--pending"],
      [...APT, "update"],
    ]) {
      try {
        this.#run(words);
      } catch (thrown) {
        // An update also fails for an unrelated repository, so the installation itself decides.
        console.log(`Continuing after ${thrown}`);
      }
    }
  }

  /** Returns the standard output. */
  #run(words: readonly string[], cwd = "/"): string {
    if (Bun.which(words[0]!) === null) throw new Hopeless(`${words[0]} is not on the PATH`);
    if (performance.now() > this.#endMs)
      throw new Hopeless(`the limit of ${INSTALLATION_MS_MAX / 60_000} minutes has passed`);
    const { success, exitCode, signalCode, stdout, stderr } = Bun.spawnSync([...words], {
      cwd,
      env: { ...process.env, DEBIAN_FRONTEND: "noninteractive" },
      timeout: COMMAND_MS_MAX,
      killSignal: "SIGKILL",
    });
    if (success) return stdout.toString();
    const lines = `${stdout}${stderr}`.trim().split("\n").slice(-ERROR_LINES);
    throw new Error([`${words[0]} ended with ${signalCode ?? exitCode}`, ...lines].join("\n    "));
  }
}

function isKnown(name: string): name is PrerequisiteName {
  return Object.hasOwn(PREREQUISITES, name);
}

if (import.meta.main) {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { nightly: { type: "boolean" }, check: { type: "boolean" } },
  });
  const names =
    positionals.length > 0 ? positionals : Object.keys(values.nightly ? PREREQUISITES : FOR_TESTS);
  if (!names.every(isKnown)) {
    process.stderr.write(
      `Cannot install ${names.join(", ")}: want some of ${Object.keys(PREREQUISITES).join(", ")}\n`,
    );
    process.exit(64);
  }
  const failures = values.check
    ? names.filter((name) => pathOf(name) === undefined).map((name) => `${name} is missing`)
    : new Installer().install(names);
  for (const failure of failures) process.stderr.write(`${failure}\n`);
  const seconds = Math.round(performance.now() / 1000);
  console.log(
    `${names.length - failures.length} of ${names.length} prerequisites are present after ${seconds} s.`,
  );
  process.exitCode = failures.length === 0 ? 0 : 69;
}
