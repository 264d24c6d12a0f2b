/** Follows a guide's commands, with the set-up, the waits and the checks that its reader is spared. */
import { withDirectory } from "../harness/node-process.ts";
import { type Block, blocksOf, pageText } from "../harness/pages.ts";
import { Walk } from "./walk.ts";

const block = (fence: string, text: string): Block[] =>
  blocksOf(`\`\`\`${fence}\n${text.trim().replaceAll(/^ +/gm, "")}\n\`\`\``);

/** Commands that have to succeed. */
export const script = (text: string): Block[] => block("sh", text);
/** Commands behind `$ `, each with what it prints. */
export const steps = (text: string): Block[] => block("console", text);
/** A command that stays in a terminal of its own, until it has printed `firstLine`. */
export const terminal = (command: string, firstLine: string): Block[] =>
  block("console stays", `$ ${command}\n${firstLine}\n...`);

export const CLUSTER = terminal("hutch cluster", "hutch: a cluster of 3 nodes is running");
export const STOP_ALL = block("console stops all", "^C");

/** The blocks of a page. Those of each entry of `before` precede the first block that has the entry's key. */
export function guide(page: string, before: Readonly<Record<string, Block[]>> = {}): Block[] {
  const own = blocksOf(pageText(page));
  const added = Map.groupBy(Object.entries(before), ([words]) => blockWith(own, words));
  return own.flatMap((each) => [...(added.get(each) ?? []).flatMap(([, more]) => more), each]);
}

export function blockWith(blocks: readonly Block[], words: string): Block {
  const found = blocks.find(({ lines }) => lines.join("\n").includes(words));
  if (found === undefined) throw new Error(`no block has "${words}"`);
  return found;
}

/** Runs `body` with a walk in a directory of its own. */
export function withWalk(
  knobs: Readonly<Record<string, string>>,
  body: (walk: Walk, directory: string) => Promise<void>,
): Promise<void> {
  return withDirectory(async (directory) => {
    const walk = new Walk(directory, { XDG_STATE_HOME: `${directory}/state`, ...knobs });
    try {
      await body(walk, directory);
    } finally {
      await walk.close();
    }
  });
}
