/** Other versions of hutch for a bench to compare with. */
import { existsSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { temporaryDirectory } from "./cleanup.ts";
import { CHECKOUT } from "./clusters.ts";
import { refuse } from "./options.ts";

/** A commit is unpacked into a temporary directory, and gets the dependencies of this checkout. */
export async function directoryOf(version: string): Promise<string> {
  if (existsSync(join(version, "src"))) return resolve(version);
  const directory = temporaryDirectory("base");
  const archive = join(directory, "source.tar");
  const { exitCode } = await Bun.$`git -C ${CHECKOUT} archive -o ${archive} ${version}`.nothrow();
  if (exitCode !== 0) refuse(`Cannot find "${version}": want a commit or a checkout`);
  await Bun.$`tar -xf ${archive} -C ${directory}`;
  symlinkSync(join(CHECKOUT, "node_modules"), join(directory, "node_modules"));
  return directory;
}
