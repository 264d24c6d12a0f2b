/** What an import has read differently than its user may expect. No record fails because of it. */

export class ImportWarnings {
  /** The age of a TTL counts from here. */
  readonly nowMs: number;
  /** The version of a dump that is later than the known ones. */
  laterVersion: number | undefined = undefined;
  ignoredTtlCount = 0;

  constructor(nowMs: number) {
    this.nowMs = nowMs;
  }

  texts(): string[] {
    const { laterVersion, ignoredTtlCount: count } = this;
    const texts: string[] = [];
    if (laterVersion !== undefined)
      texts.push(
        `the dump has the unknown version ${laterVersion}; compare some keys with the server's`,
      );
    if (count > 0)
      texts.push(
        `kept ${count} ${count === 1 ? "item" : "items"} without an expiry, because DynamoDB ignores ` +
          "a TTL that is no number, or over five years old",
      );
    return texts;
  }
}
