/** The commands of docs/deploy.md, for its test and for the drill on real systemd. */
import { blocksOf, pageText } from "../pages.ts";

/** Returns the one block of docs/deploy.md that has these words. */
export function deployCommandsWith(words: string): string {
  const blocks = blocksOf(pageText("docs/deploy.md")).map(({ lines }) => lines.join("\n"));
  const found = blocks.filter((block) => block.includes(words));
  if (found.length !== 1)
    throw new Error(`docs/deploy.md has ${found.length} blocks with "${words}"`);
  return found[0]!;
}

/** Returns the first block of commands below the heading. */
export function deployCommands(heading: string, page = "docs/deploy.md"): string {
  const sections = pageText(page).split(/^#+ /m);
  const [block] = blocksOf(sections.find((text) => text.startsWith(`${heading}\n`)) ?? "");
  if (block === undefined) throw new Error(`${page} has no commands below "${heading}"`);
  return block.lines.join("\n");
}
