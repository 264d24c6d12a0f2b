/** Expands `~` in paths as a shell does. Settings files, `.env` and `--data-dir=~/hutch` never pass through a shell. */

/** Matches the placeholders of help texts that stand for a path. */
const PATH_PLACEHOLDER = /\b(?:FILE|DIR)\b/;

export function isPathPlaceholder(placeholder: string): boolean {
  return PATH_PLACEHOLDER.test(placeholder);
}

/** Expands `~` and `~/hutch` with the folder `home`, and returns any other path unchanged. */
export function atHome(path: string, home: string): string {
  return /^~(?:\/|$)/.test(path) ? `${home}${path.slice(1)}` : path;
}
