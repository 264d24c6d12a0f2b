/**
 * What may be done now and then: each time costs one, which is earned in parts and saved up to `max`. Nothing is
 * queued: a caller that finds it empty goes without.
 */
export class Budget {
  private readonly max: number;
  private saved: number;

  constructor(max: number) {
    this.max = max;
    this.saved = max;
  }

  earn(part: number): void {
    this.saved = Math.min(this.max, this.saved + part);
  }

  take(): boolean {
    if (this.saved < 1) return false;
    this.saved--;
    return true;
  }
}
