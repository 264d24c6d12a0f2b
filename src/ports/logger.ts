import { messageOf } from "../base/errors.ts";

/** The operator's log. Fields are facts (`bytes`, `file`, `ms`), and never stored values or tokens. */
export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** `event` is a stable snake_case name, such as `wal_tail_truncated`. */
export interface Logger {
  debug(event: string, fields?: LogFields): void;
  info(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  error(event: string, fields?: LogFields): void;
}

/** A logger that passes every line to `write`. */
export function loggerTo(
  write: (level: keyof Logger, event: string, fields?: LogFields) => void,
): Logger {
  return {
    debug: (event, fields) => write("debug", event, fields),
    info: (event, fields) => write("info", event, fields),
    warn: (event, fields) => write("warn", event, fields),
    error: (event, fields) => write("error", event, fields),
  };
}

export const silentLogger = loggerTo(() => undefined);

/** Runs background work that no caller awaits, and logs its error as `event`. Never rejects. */
export async function unattended(
  logger: Logger,
  event: string,
  work: () => Promise<unknown>,
): Promise<void> {
  try {
    await work();
  } catch (thrown) {
    logger.warn(event, { reason: messageOf(thrown) });
  }
}
