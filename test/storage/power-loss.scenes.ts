/** A store that loses its power at any of its calls. */
import { messageOf } from "../../src/base/errors.ts";
import { crashRun, type CrashRunOptions } from "../harness/drills/crash-run.ts";
import type { Scenes } from "../planted/scenes.ts";

async function losePower(seed: number, shape: Partial<CrashRunOptions> = {}): Promise<string> {
  try {
    await crashRun({ seed, lives: 12, crash: "power-loss", ...shape });
    return "";
  } catch (thrown) {
    return messageOf(thrown);
  }
}

export const NAMED_SCENES: Scenes = {
  "one store": (seed) => losePower(seed),
  "deep store": (seed) => losePower(seed, { isDeep: true, callsMax: 4000 }),
};
