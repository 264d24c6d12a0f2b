/** The folder that `~` stands for in paths. */

import { homedir } from "node:os";
import { attempt } from "../base/errors.ts";

/** A user with neither `HOME` nor an entry in /etc/passwd has no home, and gets the root, as in Docker. */
export function homeFolder(): string {
  return attempt(Error, () => homedir()) ?? "/";
}
