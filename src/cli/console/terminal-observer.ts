/** Shows on standard error what the backup engine reports. */
import type { Observer } from "../../backup/observer/observer.ts";
import { Progress } from "./progress.ts";
import { note, notesDrained } from "./terminal.ts";

export const TERMINAL_OBSERVER: Observer = {
  note,
  warn: (text) => note(`hutch: warning: ${text}`),
  drained: notesDrained,
  gauge: () => new Progress(),
};
