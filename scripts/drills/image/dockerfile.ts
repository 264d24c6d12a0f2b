/** Reads `ops/docker` as a container engine does, as far as those files need it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const DOCKERFILE: string = join(import.meta.dir, "../../../ops/docker/Dockerfile");

export type Instruction = readonly [name: string, rest: string];

/** A line that ends with a backslash continues on the next. */
export function instructions(): Instruction[] {
  const lines = linesOf(readFileSync(DOCKERFILE, "utf8").replaceAll(/\\\n\s*/g, ""));
  return lines.map((line) => [line.slice(0, line.indexOf(" ")), line.slice(line.indexOf(" ") + 1)]);
}

/** Keeps the paths that the ignore file lets through. The last pattern that matches a path or a folder above it decides. */
export function inContext(paths: readonly string[]): string[] {
  const rules = linesOf(readFileSync(`${DOCKERFILE}.dockerignore`, "utf8")).map((line) => ({
    isKept: line.startsWith("!"),
    glob: new Bun.Glob(line.replace(/^!/, "")),
  }));
  return paths.filter((path) => {
    const upwards = path.split("/").map((_, index, parts) => parts.slice(0, index + 1).join("/"));
    return rules.findLast(({ glob }) => upwards.some((each) => glob.match(each)))?.isKept ?? true;
  });
}

function linesOf(text: string): string[] {
  return text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
}
