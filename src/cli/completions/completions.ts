/**
 * `hutch completions`: scripts for shells, made from the tree of commands, so that they match this
 * build.
 *
 * All three scripts work alike. They walk the words typed so far down the tree (an option that
 * takes a value takes the next word with it), and offer the matching completions: the choices of an
 * option, files where a file is wanted, options after a dash, else the commands below.
 */
import type { Command } from "commander";
import { commandNodes } from "./command-tree.ts";
import { bashScript } from "./completions-bash.ts";
import { fishScript } from "./completions-fish.ts";
import { zshScript } from "./completions-zsh.ts";

const SCRIPTS = { bash: bashScript, zsh: zshScript, fish: fishScript };
export type Shell = keyof typeof SCRIPTS;

export function completionScript(program: Command, shell: Shell): string {
  return SCRIPTS[shell](commandNodes(program));
}
