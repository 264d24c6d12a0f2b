/** The short form of a mistake that changes one text in one file. */
import type { RunName, PlantedBug } from "./bugs.ts";

/** @param folder below `src`; each mistake names its file from there, without the extension */
export function bugsFoundBy(foundBy: RunName, folder = "") {
  return (name: string, what: string, file: string, find: string, replace: string): PlantedBug => ({
    name,
    what,
    edits: [{ file: `${folder}${file}.ts`, find, replace }],
    foundBy,
  });
}

/** A mistake that one unit test finds (`unit-tests.ts`). Its file is named from `src`, without the extension. */
export function bugOfTest(
  name: string,
  what: string,
  [foundBy, scenario]: readonly [file: string, title: string],
  [file, find, replace]: readonly [file: string, find: string, replace: string],
): PlantedBug {
  return { ...bugsFoundBy(foundBy)(name, what, file, find, replace), scenario };
}
