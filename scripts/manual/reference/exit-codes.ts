/** docs/reference/exit-codes.md. The type checker demands a meaning for each exit code. */
import { HutchError, PROCESS_CODES, REST_CODES } from "../../../src/base/errors.ts";
import { EXIT, exitCodeOf } from "../../../src/cli/console/exit-codes.ts";
import { codes, page, table } from "./markdown.ts";

const MEANINGS: Readonly<Record<(typeof EXIT)[keyof typeof EXIT], string>> = {
  0: "The command succeeded.",
  1: "The key, job or snapshot does not exist, `hutch doctor` has findings, or `hutch sim` found a violation.",
  64: "The command line is wrong.",
  69: "The node or too many replicas are unavailable, or a simulation proved nothing. Retry later.",
  71: "The node cannot bind a port.",
  73: "The data directory is in use or unusable.",
  74: "An I/O error, damaged data, a full disk or a defect of the program stopped it.",
  75: "The failure is temporary: a timeout, overload, a stuck disk or a lost lease. After `write-indeterminate` the write may have been applied.",
  77: "The token or the file permissions do not allow it.",
  78: "The configuration, the input or the data cannot be accepted. A retry fails in the same way until its cause is removed.",
};

export function exitCodesPage(): string {
  const errors = Map.groupBy([...PROCESS_CODES, ...REST_CODES].toSorted(), (name) =>
    exitCodeOf(new HutchError(name, "")),
  );
  const rows = Object.entries(MEANINGS).map(([exitCode, meaning]) => [
    exitCode,
    meaning,
    codes(errors.get(Number(exitCode)) ?? []),
  ]);
  return page(
    "src/cli/console/exit-codes.ts",
    "# Exit codes",
    "The codes from 64 on follow `sysexits.h`, and none changes between versions.",
    table(["exit code", "meaning", "[error codes](rest.md#codes)"], rows),
    "`hutch lease` passes on the exit code of its command. It exits with 75 if another client holds the lease, or if it loses the lease.",
    "A signal can end a command with 128 plus the signal's number. For example, an interrupted `hutch get --file` exits with 130 or 143, and a node that gets a second signal while it stops exits with 143.",
  );
}
