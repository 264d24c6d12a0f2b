/** The parts of a watch's response that a node and a sidecar share. */

export const EVENT_STREAM: string = "text/event-stream";
export const READY_LINES: string = "event: ready\ndata: {}\n";
/** An `EventSource` that was sent away connects again after this time. */
const RETRY_MS = 1000;

/**
 * The body that sends an event stream away, because any status but 200 stops an `EventSource` for good.
 *
 * @param reason one line
 * @param markerOfNow for a watch without a position. Its client takes it for open, so the next one has to begin at
 * this moment. Only an event brings that id to npm's `eventsource`, and a watch without a backlog is ready.
 */
export function dismissalText(reason: string, markerOfNow: string | undefined): string {
  const id = markerOfNow === undefined ? "" : `${READY_LINES}id: ${markerOfNow}\n`;
  return `: ${reason}\nretry: ${RETRY_MS}\n${id}\n`;
}
