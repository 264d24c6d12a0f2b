/** Checks of a bench's options, so that a mistake ends it before any server starts. */

export function refuse(message: string): never {
  console.log(message);
  process.exit(64);
}

export function positive(name: string, text: string): number {
  const value = Number(text);
  if (value > 0 && Number.isFinite(value)) return value;
  return refuse(`Cannot use --${name} "${text}": want a number above 0`);
}

/** Returns the known names that a list with commas selects, or all of them without a list. */
export function selected<Name extends string>(
  name: string,
  text: string | undefined,
  known: readonly Name[],
): Name[] {
  const wanted = new Set(text?.split(",") ?? known);
  const found = known.filter((each) => wanted.has(each));
  if (found.length === wanted.size) return found;
  return refuse(`Cannot use --${name} "${text}": want some of ${known.join()}`);
}

/** A baseline is `--base` in every bench. This translates its earlier spellings. */
export function respelled(args: readonly string[] = process.argv.slice(2)): string[] {
  return args.map((word) => word.replace(/^--(against|beside)(?==|$)/, "--base"));
}
