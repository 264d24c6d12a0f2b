/** The completion script for bash 4 and later; it needs nothing else, `bash-completion` neither. */

import type { CommandNode } from "./command-tree.ts";
import { quoted } from "../../base/text/shell-word.ts";

const WALK = `# Completions of hutch for bash, made by \`hutch completions bash\`.
_hutch() {
  local cur=\${COMP_WORDS[COMP_CWORD]} prev="" path="" commands="" options="" wanted="" word i
  local -i skip=0
  ((COMP_CWORD > 0)) && prev=\${COMP_WORDS[COMP_CWORD - 1]}
  COMPREPLY=()
  for ((i = 1; i < COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    if ((skip)); then skip=0; continue; fi
    if [[ $word == -* ]]; then
      _hutch_takes "$path" "$word" && skip=1
    elif _hutch_has "$path" "$word"; then
      path=\${path:+$path }$word
    fi
  done
  if ((skip)); then
    _hutch_takes "$path" "$prev"
    _hutch_fill "$wanted"
    return
  fi
  _hutch_node "$path"
  if [[ $cur == -* ]]; then
    COMPREPLY=($(compgen -W "$options" -- "$cur"))
    return
  fi
  COMPREPLY=($(compgen -W "$commands" -- "$cur"))
  _hutch_fill "$wanted"
}

`;

const FILL = `# Adds files, directories or words to what is offered.
_hutch_fill() {
  case "$1" in
    file) compopt -o filenames 2>/dev/null; COMPREPLY+=($(compgen -f -- "$cur")) ;;
    directory) compopt -o filenames 2>/dev/null; COMPREPLY+=($(compgen -d -- "$cur")) ;;
    "choice "*) COMPREPLY+=($(compgen -W "\${1#choice }" -- "$cur")) ;;
  esac
}

complete -F _hutch hutch
`;

export function bashScript(nodes: readonly CommandNode[]): string {
  return `${WALK}# Sets commands, options and wanted of one command.
_hutch_node() {
  case "$1" in
${nodes.map(nodeCase).join("\n")}
  esac
}

_hutch_has() {
  local commands="" options="" wanted=""
  _hutch_node "$1"
  [[ " $commands " == *" $2 "* ]]
}

# True where the option takes the next word; sets wanted to what that may be.
_hutch_takes() {
  case "$1 $2" in
${nodes.flatMap(valueCases).join("\n")}
    *) return 1 ;;
  esac
}

${FILL}`;
}

function nodeCase({ path, commands, options, offer }: CommandNode): string {
  const names = commands.map(({ name }) => name).join(" ");
  const flags = options.map(({ flag }) => flag).join(" ");
  return (
    `    ${quoted(path)}) commands=${quoted(names)} options=${quoted(flags)} ` +
    `wanted=${quoted(offer)} ;;`
  );
}

function valueCases({ path, options }: CommandNode): string[] {
  return options.flatMap(({ flag, value }) =>
    value === undefined ? [] : [`    ${quoted(`${path} ${flag}`)}) wanted=${quoted(value)} ;;`],
  );
}
