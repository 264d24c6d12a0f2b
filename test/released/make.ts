/**
 * Makes what is kept of a release: files of all kinds as its program wrote them, what it says that is in them, and what it answers.
 *
 *   git worktree add ../release COMMIT && (cd ../release && bun scripts/setup.ts)
 *   mkdir test/released/COMMIT        and into it `requests.sh` and `program.ts` with only what is new
 *   bun test/released/make.ts ../release test/released/COMMIT
 *
 * All of these but the answers and the names go into one archive (`archive.ts`):
 *
 *   n1 n2 n3       data directories of a cluster (`data-maker.ts`), with a snapshot in each
 *   n1.toml ...    configuration with every knob, and the files that it names: tokens, certificates for a hundred years, the cluster's key
 *   alone          data directory of a node that had no others
 *   embedded       data directory of `startNode` without peer ports, from 0.12.0 on; `embedded.json` has its keys and values
 *   far            data directory of a node whose cluster shares a linked bucket with n1, n2 and n3
 *   backup         `hutch snapshot save`, and a table of `hutch export`; large files are compressed
 *   absent ...     the state of operations, and the folders of `hutch init` (`operations.ts`)
 *   contents.json  all keys with their causal state, from the release itself; `alone.json` the same of the node alone
 *   reads.json     the values that a client reads, with their headers and digests (`reads.ts`)
 *   made.json      when that was, the hints, tokens that clients hold, and what the configuration of n1 means
 *   answers.json   what it answers to `requests.sh`, `printed.json` what `program.ts` prints with it, as shapes (`answers.ts`)
 *   names.json     its exports, commands and options
 *
 * A new kind of bucket or value is added to `kinds.ts` before this script runs.
 *
 * Data that are there stay: they are made once, and what a release answers can be asked again.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { answersOf, printedBy } from "./answers.ts";
import { ARCHIVE, pack, unpacked } from "./archive.ts";
import { ReleasedCluster } from "./cluster.ts";
import { makeData } from "./data-maker.ts";
import { namesIn } from "./names.ts";
import { makeOperations } from "./operations.ts";
import { compressLargeFiles } from "./restored.ts";

const [from = "", release = ""] = process.argv.slice(2);
if (from === "" || release === "") throw new Error("want: make.ts CHECKOUT FOLDER");
const checkout = resolve(from);

const textOf = (name: string): string => readFileSync(join(release, name), "utf8");
/** One line for each member, so that a difference is one line, too. */
function note(name: string, content: object): void {
  const isList = Array.isArray(content);
  const lines = Object.entries(content).map(([member, value]) =>
    isList ? JSON.stringify(value) : `${JSON.stringify(member)}:${JSON.stringify(value)}`,
  );
  const [open, close] = isList ? "[]" : "{}";
  writeFileSync(join(release, name), `${open}\n${lines.join(",\n")}\n${close}\n`);
}

if (!existsSync(join(release, ARCHIVE)))
  await withDirectory(async (directory) => {
    await makeData(checkout, directory);
    compressLargeFiles(join(directory, "backup"));
    await makeOperations(checkout, directory);
    pack(directory, release);
  });

// On a copy: the data stay as they are.
await ReleasedCluster.onCopyOf(unpacked(release), checkout, async (cluster) => {
  note("printed.json", await printedBy(cluster, textOf("program.ts")));
  note("answers.json", await answersOf(cluster, textOf("requests.sh")));
});
note("names.json", await namesIn(checkout));
