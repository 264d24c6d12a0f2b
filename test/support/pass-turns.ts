/** Far more than a request in this process takes to reach the point at which it waits. */
const TURNS = 200;

/** Lets everything run that waits for nothing but the event loop. No time passes. */
export async function passTurns(): Promise<void> {
  for (let turn = 0; turn < TURNS; turn++) await new Promise(setImmediate);
}
