/** Programs that stand for an application, on Node and on Bun. */
import { basename, join } from "node:path";

export const RUNTIMES = { Bun: process.execPath, Node: "node" } as const;

export type Application = Bun.Subprocess<"pipe", "pipe", "inherit">;

/** Bundles a program for both runtimes into `directory`, and returns its path. */
export async function bundle(
  entry: string,
  directory: string,
  name = basename(entry, ".ts"),
): Promise<string> {
  const path = join(directory, `${name}.mjs`);
  const { outputs } = await Bun.build({ entrypoints: [entry], target: "node" });
  await Bun.write(path, outputs[0]!);
  return path;
}

export const start = (...words: unknown[]): Application =>
  Bun.spawn(words.map(String), { stdin: "pipe", stdout: "pipe", stderr: "inherit" });

/** The JSON that an application prints until it ends. */
export async function printedBy<Printed>({ stdout, exited }: Application): Promise<Printed> {
  const pieces = await Array.fromAsync(stdout);
  if ((await exited) !== 0) throw new Error(`The application ended with ${await exited}`);
  return JSON.parse(Buffer.concat(pieces).toString());
}
