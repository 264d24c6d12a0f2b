/** Extracts the reason from an operating system error, for a message that already names the file. */

/** `ENOENT: no such file or directory, open 'a.csv'`. */
const SYSTEM_MESSAGE = /^E[A-Z0-9]+: (.+?)(?:, \w+(?: '.*)?)?$/s;

/** `no such file or directory`; the whole message of any other error. */
export function systemReason(thrown: unknown): string {
  const message = thrown instanceof Error ? thrown.message : String(thrown);
  return SYSTEM_MESSAGE.exec(message)?.[1] ?? message;
}
