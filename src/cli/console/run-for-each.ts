/** Runs a command that handles one key or node once for each value of a repeated option. */

import { HutchError } from "../../base/errors.ts";
import { EXIT } from "./exit-codes.ts";
import { type Options, allValues, flagOf } from "./option-values.ts";
import { note, visible } from "./terminal.ts";

/** The first failure ends the command, except that an absent key only sets the exit code. */
export async function runForEach(
  [name, ...others]: readonly string[],
  options: Options,
  run: (options: Options) => Promise<void>,
): Promise<void> {
  if (name === undefined) return run(options);
  const values = allValues(options, name);
  const runWith = (value: string | undefined): Promise<void> =>
    runForEach(others, { ...options, [name]: value }, run);
  if (values.length < 2) return runWith(values[0]);
  if (options["watch"] === true)
    throw new HutchError(
      "usage",
      `Cannot repeat ${flagOf(name)} beside --watch; run the command once for each value`,
    );
  for (const value of values) {
    note(`${flagOf(name)} ${visible(value)}:`);
    await runWith(value).catch((error: unknown) => {
      if (!(error instanceof HutchError) || error.code !== "key-not-found") throw error;
      note(`hutch: ${visible(error.message)}`);
      process.exitCode = EXIT.notFound;
    });
  }
}
