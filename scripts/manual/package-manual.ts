/** The manual of the npm package, which has no sources or tests for its links to lead to. */
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import manifest from "../../package.json" with { type: "json" };

const EXAMPLES = manifest.files.filter((path) => path.startsWith("examples/"));
const PARTS = ["README.md", "CHANGELOG.md", "docs", "bench/README.md", ...EXAMPLES];
/** Code is matched too, so that a call such as `a[0](b)` is not taken for a link. */
const CODE_OR_LINK = /^```[^]*?^```$|`[^`\n]*`|\[([^[\]\n]+)\]\(([^):#\s]+)(?:#[^)\s]*)?\)/gm;

/** Copies the manual into `folder`. A link to a file that `folder` lacks becomes its path in the repository. */
export function packageManual(root: string, folder: string): void {
  for (const part of PARTS) cpSync(join(root, part), join(folder, part), { recursive: true });
  for (const page of new Bun.Glob("**/*.md").scanSync(folder)) {
    const file = join(folder, page);
    const text = readFileSync(file, "utf8").replaceAll(
      CODE_OR_LINK,
      (match: string, label?: string, link?: string) => {
        if (link === undefined) return match;
        const target = join(dirname(page), link);
        return existsSync(join(folder, target))
          ? match
          : `${label} (\`${target}\` in the repository)`;
      },
    );
    writeFileSync(file, text);
  }
}
