/** The anti-entropy work of a node since its start. */
export class RepairTotals {
  rounds = 0;
  roundsSkipped = 0;
  exchanges = 0;
  exchangesFailed = 0;
  /** Trees found equal by their roots alone. */
  treesEqual = 0;
  leavesDiffering = 0;
  keysSent = 0;
  keysReceived = 0;
  bytesSent = 0;
  bytesReceived = 0;
}
